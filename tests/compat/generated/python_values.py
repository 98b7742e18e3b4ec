"""Python modules that have an annotation `Kind` and a function `make` for a value. run_values.py sends the value."""

import collections
import importlib.util

from spellings import text

ORMS = ["dataclass", *(["SQLModel"] * 2 if importlib.util.find_spec("sqlmodel") else [])]
# `value` writes a new expression each time, and `flow` is the type that a .flow file would declare.
Kind = collections.namedtuple("Kind", "annotation value flow", defaults=["Json"])


class Module:
    def __init__(self, dice, case):
        self.dice, self.facts, self.classes = dice, case.facts, []

    def define(self, source):
        name = f"Class{len(self.classes)}"
        self.classes.append(source.replace("NAME", name))
        return name

    def integer(self):
        return str(self.dice.pick(1, -1) * (2 ** self.dice.pick(0, 3, 31, 53, 63, 64, 80) + self.dice.randint(-1, 1)))

    def real(self):
        digits = f"{self.dice.pick('0', '-0', '1', '0.1', '-2.50')}e{self.dice.pick(0, 0, -7, 16, 22, 308, -320)}"
        return f"float('{self.dice.pick('nan', 'inf') if self.dice.chance(8) else digits}')"

    def moment(self):
        dice = self.dice
        zone = dice.pick("None", "timezone.utc", "timezone(timedelta(minutes=-210))", "ZoneInfo('Europe/Oslo')")
        return f"datetime({dice.pick(2, 1969, 2030, 9998)}, 10, 27, 2, 30, 0, {dice.pick(0, 1, 120000)}, {zone})"

    def scalar(self):
        dice = self.dice
        return dice.pick(
            Kind("str", lambda: repr(text(dice) + (dice.pick("\0", "\ud800") if dice.chance(5) else "")), "Text"),
            Kind("int", self.integer, "Number"),
            Kind("float", dice.pick(self.real, self.real, self.integer), "Number"),
            Kind("bool", lambda: dice.pick("True", "False"), "Bool"),
            Kind("bytes", lambda: repr(dice.randbytes(dice.randint(0, 4)))),
            Kind("datetime", self.moment),
            Kind("date", lambda: self.moment() + ".date()"),
            Kind("time", lambda: self.moment() + ".timetz()"),
            Kind("timedelta", lambda: f"timedelta({dice.randint(-2, 9)}, microseconds={dice.pick(0, 1, 1500, 7000)})"),
            Kind("Decimal", lambda: f"Decimal('{dice.pick('0.10', '-0', '7')}E{dice.pick(0, 0, 3, -30)}')"),
            dice.pick(Kind("UUID", lambda: f"UUID(int={dice.getrandbits(128)})"), Kind("Path", lambda: "Path('a/b')")),
            Kind("Color", lambda: dice.pick("Color.RED", "Color.BLUE"), "Text"),
            Kind("Literal['a', 1]", lambda: dice.pick("'a'", "1")),
        )

    def file(self):
        """A File is a dictionary, so a program can change an upload, or write one for content that is not stored."""
        dice = self.dice

        def value():
            members = [f"**upload({dice.pick('', 'a', 'b')!r})"]
            if dice.chance(50):
                name = "/".join(dice.some(lambda: dice.pick("a.txt", "may", "é ü", ".x", "a\\b", "n" * 300), 1, 2))
                members.append(f"'name': {dice.pick(name, name, name, '', '.', '../' + name, name + '/')!r}")
            if dice.chance(30) and "row" not in self.facts:  # One correction must explain a whole difference.
                members.append(dice.pick("'sha256': 'ab' * 32", "'sha256': 'AB' * 32", "'sha256': ''", "'size': 99",
                                         "'size': -1", "'mode': '755'", "'mode': '644'", "'mode': 'x'", "'note': 1"))
            return "{" + ", ".join(members) + "}"

        self.facts.add("file")
        if dice.chance(15):
            return Kind(self.define("class NAME(File):\n    label: str"), lambda: f"{{**{value()}, 'label': 'x'}}")
        return Kind("File", value, dice.pick("File", "{name: Text, size: Number, sha256: Text}"))

    def record(self, depth):
        dice = self.dice
        form = dice.pick("dataclass", "dataclass", "BaseModel", "BaseModel", "TypedDict", "NamedTuple")
        fields = {name: self.kind(depth - 1) for name in "abc"[:dice.randint(1, 3)]}
        lines = [f"    {name}: {kind.annotation}" for name, kind in fields.items()]
        has_default = form != "TypedDict" and dice.chance(40)
        lines += [f"    last: Optional[int] = {dice.pick('None', '3')}"] * has_default
        head = "@dataclass\nclass NAME:" if form == "dataclass" else f"class NAME({form}):"
        name = self.define("\n".join([head, *lines]))
        self.facts.add(form)

        def value():
            given = [f"{field}={kind.value()}" for field, kind in fields.items()]
            given += [f"last={dice.pick('None', '4')}"] * (has_default and dice.chance(50))
            return f"{name}({', '.join(given)})"

        members = [f"{field}: {kind.flow}" for field, kind in fields.items()] + ["last: Number?"] * has_default
        return Kind(name, value, "Json" if form == "NamedTuple" else "{" + ", ".join(members) + "}")

    def row(self):
        """A row of an ORM, with the history that decides which of its columns are loaded."""
        dice = self.dice
        orm = dice.choice(ORMS)
        default = dice.pick("", " = 'default'")
        fields = f"    owner: str\n    secret: str{default}\n    id: Optional[int] = "
        name = self.define(f"@mapped\n@dataclass\nclass NAME:\n{fields}None" if orm == "dataclass" else
                           f"class NAME(SQLModel, table=True):\n{fields}Field(None, primary_key=True)")
        query = dice.pick("whole", "whole", "load_only", "defer")
        steps = [step for step, percent in (("read", 15), ("commit", 35), ("refresh", 15), ("close", 40))
                 if dice.chance(percent)]
        self.facts.update(["row", f"row of {orm}", query, *steps])
        flow = "{id: Number, owner: Text" + dice.pick("", ", secret: Text", ", secret: Text?") + "}"
        return Kind(name, lambda: f"fetch({name}, {query!r}, {steps})", flow)

    def container(self, depth):
        dice, item = self.dice, self.kind(depth - 1)
        other = self.scalar()
        key = other if dice.chance(30) else Kind("str", lambda: repr(dice.pick("a", "$type", "$unreadable", "")))

        def items(make):
            return ", ".join(dice.some(make, 0, 3))

        return dice.pick(
            *[Kind(f"list[{item.annotation}]", lambda: f"[{items(item.value)}]", f"[{item.flow}]")] * 2,
            Kind(f"Optional[{item.annotation}]", lambda: dice.pick("None", item.value(), item.value())),
            Kind(f"dict[{key.annotation}, {item.annotation}]",
                 lambda: "{" + items(lambda: f"{key.value()}: {item.value()}") + "}"),
            Kind(f"tuple[{item.annotation}, {other.annotation}]", lambda: f"({item.value()}, {other.value()})"),
            Kind(f"Union[{item.annotation}, {other.annotation}]", lambda: dice.pick(item, other).value()),
            Kind(f"set[{other.annotation}]", lambda: f"set([{items(other.value)}])"),
            Kind("Any", item.value),
        )

    def kind(self, depth):
        if depth and self.dice.chance(55):
            return self.dice.pick(self.record, self.container)(depth)
        has_row = "row" in self.facts  # The facts describe one row.
        kind = self.dice.pick(self.scalar, self.scalar, self.file, self.scalar if has_row else self.row)()
        return kind._replace(value=self.scalar().value) if self.dice.chance(4) else kind


def generate(dice, case):
    module = Module(dice, case)
    kind = module.kind(2)
    lines = [f"Kind = {kind.annotation}", f"FLOW = {kind.flow!r}", f"def make(): return {kind.value()}"]
    case.files["value.py"] = "\n".join(["from run_values import *", *module.classes, *lines, ""])
