"""Types of .flow files, and the ways in which a user may write their values in an argument or a cell."""

import json

PATHS = {"a.txt": "a\n", "two words.txt": "b\n", "data/ü.tar.gz": "c\n", "data/.hidden": "", "7": "seven\n"}
LETTERS = ["a", "b", "Z", "0", "7", "é", "😀", " ", "-", "_", ".", ",", ";", "|", "\t", "\n", '"', "'", "\\", "$", "*",
           "=", "#", "[", "]", "{", "}", "%s", "\u00a0"]
SIZES = ["small", "large"]
WORDS = ["null", "true", "NA", "007", "1e3", "[x]", "[]", "{}", '"q"', "-", "@a.txt", "a.txt", "#1", ""]


def scalar_type(dice):
    return dice.pick("Text", "Text", "Text", "Number", "Number", "Bool", "Duration", "Json", "Size", "File")


def any_type(dice, depth=2):
    """A type is the name of a scalar, or a tuple of a form and its parts."""
    if depth == 0 or dice.chance(65):
        return scalar_type(dice)
    form = dice.pick("list", "list", "optional", "pair", "record")
    if form == "optional":
        return form, scalar_type(dice)
    return (form, *dice.some(lambda: any_type(dice, depth - 1), *((1, 1) if form == "list" else (2, 2))))


def declared(kind):
    if isinstance(kind, str):
        return kind
    forms = {"list": "[{}]", "optional": "{}?", "pair": "({} * {})", "record": "{{a: {}, b: {}}}"}
    return forms[kind[0]].format(*map(declared, kind[1:]))


def preamble(source):
    """Older releases lack `File`, so only a source that needs a declaration gets it."""
    return "import File\n" * ("File" in source) + "type Size = small | large\n" * ("Size" in source) + source


def text(dice):
    return dice.choice(WORDS) if dice.chance(25) else dice.joined(LETTERS if dice.chance(50) else LETTERS[:7], 1, 5)


def json_number(dice):
    whole = dice.pick("0", "1", "25", "1234", str(2 ** 53 + 1), str(dice.randrange(10 ** dice.randint(1, 25))))
    fraction = dice.pick("", "", "." + dice.joined("0015", 1, 4))
    exponent = dice.pick("e3", "E+2", "e-7", "e400") if dice.chance(10) else ""
    return dice.pick("", "", "-") + whole + fraction + exponent


def number(dice):
    plain = json_number(dice)
    if dice.chance(70):
        return plain
    return dice.pick(plain.replace(".", ","), "+" + plain, "0" + plain, plain + ".", plain.lstrip("0"), plain + "%",
                     f"{dice.randint(1, 99)}{dice.choice('.,_ ')}{dice.pick('000', '234', '5', '234.5', '234,5')}")


def path(dice):
    return dice.pick("", "", "./", "data/../") + dice.choice([*PATHS] * 5 + ["missing"])


def as_json(dice, kind):
    space = dice.pick("", "", " ")
    if isinstance(kind, str):
        if kind == "Json":
            return as_json(dice, dice.pick("Text", "Number", ("optional", "Bool"), ("record", "Number", "Text")))
        if kind == "Number":
            return json_number(dice)
        value = {"Text": text(dice), "Bool": dice.chance(50), "Duration": dice.pick(0, 1500, 10 ** 12),
                 "Size": dice.choice(SIZES), "File": path(dice)}[kind]
        return json.dumps(value, ensure_ascii=dice.chance(30))
    form, *parts = kind
    if form == "optional":
        return "null" if dice.chance(30) else as_json(dice, parts[0])
    if form == "record":
        members = [f'"{name}":{space}{as_json(dice, part)}' for name, part in zip("ab", parts) if dice.chance(95)]
        members += [f'"{dice.pick("a", "c", "$unreadable")}":["c"]'] * dice.chance(10)
        return "{" + f",{space}".join(dice.sample(members, len(members))) + "}"
    items = parts if form == "pair" else parts * dice.randint(0, 3)
    return "[" + f",{space}".join(as_json(dice, item) for item in items) + "]"


def spelled(dice, kind):
    """Usually a valid spelling, and sometimes a doubtful one."""
    if not isinstance(kind, str) and kind[0] == "optional":
        return dice.pick("", "null") if dice.chance(30) else spelled(dice, kind[1])
    if kind == "File":
        return path(dice)
    if kind == "Text" or (kind == "Json" and dice.chance(20)):
        return text(dice)
    if not isinstance(kind, str) or kind == "Json" or dice.chance(10):
        return as_json(dice, kind)
    if kind == "Number":
        return number(dice)
    if kind == "Duration":
        parts = dice.some(lambda: dice.pick("0", "7", "90", "1.5") + dice.pick("ms", "s", "m", "h", "d", ""), 1, 2)
        return "".join(parts) if dice.chance(30) else parts[0]
    word = dice.choice([*["true", "false"] * 2, "yes", "no", "1", "0"] if kind == "Bool" else SIZES)
    return dice.pick(word, word, word, word.upper(), word.title())
