"""Sheets: a type of record, and a file with titles, sections, a header and rows, in some dialect and encoding."""

from spellings import PATHS, any_type, declared, preamble, spelled

DEFAULTS = {"Text": '"none"', "Number": "0", "Bool": "false", "Duration": "1s"}


def field(dice, name, kind, is_required):
    if is_required or kind[0] == "optional":
        return f"{name}: {declared(kind)}"
    return f"{name}: {declared(kind)}" + (f" = {DEFAULTS[kind]}" if kind in DEFAULTS and dice.chance(50) else "?")


def bracketed(dice, width, percent_padded=35):
    """A heading, or a sample whose name has brackets. A spreadsheet pads both to the width of the sheet."""
    name = dice.pick("Data", "Header", "NTC", "Plate 1", "blank", "1", "a b", "é")
    return [f"[{name}]"] + [""] * (width - 1 if dice.chance(percent_padded) else 0)


def prose(dice, width):
    cells = dice.pick(["Run 7"], ["Date", "2030-01-01"], ["# a comment"], ["151"], [""])
    return cells + [""] * (width - len(cells) if dice.chance(30) else 0)


def section(dice, width):
    return [bracketed(dice, width), *dice.some(lambda: prose(dice, width), 0, 2)]


def record(dice, columns):
    if dice.chance(20):
        return bracketed(dice, len(columns), 90)
    if dice.chance(5):
        return [""] * dice.pick(1, len(columns))
    cells = ["" if position and dice.chance(15) else spelled(dice, kind) for position, kind in enumerate(columns)]
    return dice.pick(cells[:-1], cells + [""], cells + ["more"]) if dice.chance(4) else cells


def cell(dice, text, separator):
    needs_quotes = any(letter in text for letter in (separator, '"', "\n"))
    if dice.chance(97 if needs_quotes else 5):
        text = '"' + text.replace('"', '""') + '"'
    return f" {text} " if dice.chance(5) else text


def generate(dice, case):
    names = ["id", *dice.sample(["amount", "sample_name", "reads", "note"], dice.pick(0, 1, 1, 1, 2, 3))]
    kinds = {name: "Text" if name == "id" and dice.chance(80) else any_type(dice, 1) for name in names}
    fields = ", ".join(field(dice, name, kind, name == "id" or dice.chance(10)) for name, kind in kinds.items())
    case.files["sheet.flow"] = preamble(f"workflow {case.name}(rows: [{{{fields}}}]) -> Json {{ rows }}\n")
    if "File" in fields:
        case.files.update(PATHS)

    columns = [name for name in names if name == "id" or dice.chance(90)] + ["ignored"] * dice.chance(20)
    if dice.chance(20):
        dice.shuffle(columns)
    width = len(columns)
    header = [dice.pick(name.upper(), name.replace("_", " ").title()) if dice.chance(15) else name for name in columns]
    above = [prose(dice, width)] * dice.chance(8)
    for _ in range(dice.pick(0, 0, 0, 0, 0, 1, 2)):
        above += section(dice, width)
    above += [bracketed(dice, width)] * dice.chance(50)
    below = dice.some(lambda: record(dice, [kinds.get(name, "Text") for name in columns]), 0, 5)
    below += section(dice, width) if dice.chance(15) else []

    headings = sum(row[0].startswith("[") and row[0] != "[1]" for row in above)  # JSON is no heading.
    case.facts.add("several headings" if headings > 1 else "one heading" if headings else "no heading")

    separator, newline = dice.choice(",,,;;\t|"), dice.pick("\n", "\n", "\r\n", "\r")
    lines = [f"sep={separator}"] * dice.chance(4)
    lines += [separator.join(cell(dice, text, separator) for text in row) for row in [*above, header, *below]]
    encoding = dice.pick("utf-8-sig", "utf-16", "utf-32", "windows-1252") if dice.chance(20) else "utf-8"
    case.files["rows.csv"] = (newline.join(lines) + newline * dice.pick(0, 1, 1, 2)).encode(encoding, "replace")
    options = ["--sheet-encoding", encoding] * (encoding == "windows-1252" and dice.chance(70))
    case.commands["sheet"] = ["run", "sheet.flow", "--sheet", "rows=rows.csv", *options]
