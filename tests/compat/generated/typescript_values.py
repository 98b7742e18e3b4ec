"""JavaScript modules that have a declared `type` and a function `make` for a value. run_values.js sends the value."""

import json

from spellings import json_number, text

KEYS = ["a", "b", "", "0", "$date", "$type", "$unreadable", "$encoded", "__proto__", "toJSON", "é", "sha256"]


def number(dice):
    return dice.pick("NaN", "-Infinity", "-0", "2 ** 53", "0.1 + 0.2") if dice.chance(25) else json_number(dice)


def file(dice):
    name = "/".join(dice.some(lambda: dice.pick("a.txt", "may", "é ü", "..", ""), 1, 2))
    change = dice.pick("", "", f"name: {json.dumps(name)}", "sha256: 'ab'.repeat(32)", "size: 99", "mode: '755'",
                       "note: 1")
    return f"{{ ...upload, {change} }}"


def anything(dice, depth):
    def items(make=lambda: anything(dice, depth - 1)):
        return ", ".join(dice.some(make, 0, 3))

    def members():
        return "{" + items(lambda: f"[{json.dumps(dice.choice(KEYS))}]: {anything(dice, depth - 1)}") + "}"

    if depth == 0 or dice.chance(30):
        return dice.pick(
            number(dice), json.dumps(text(dice)), json.dumps(text(dice) + dice.pick("\0", "\ud800")), file(dice),
            dice.pick("true", "null", "undefined"), f"{dice.pick('', '-')}{2 ** dice.pick(0, 53, 70)}n",
            f"new Date({dice.pick('0', '-1', '1e12', '8.64e15', 'NaN')})",
            f"{dice.pick('Buffer', 'Uint8Array', 'Float32Array')}.from({list(dice.randbytes(dice.randint(0, 3)))})",
            dice.pick("new URL('x:y')", "/a/g", "new Error('e')", "Symbol.iterator", "new String('s')", "new Array(2)"),
        )
    return dice.pick(
        lambda: f"[{items()}]", lambda: f"[{items()}]", members, members, lambda: f"new Set([{items()}])",
        lambda: f"new Map([{items(lambda: f'[{anything(dice, 0)}, {anything(dice, depth - 1)}]')}])",
        lambda: f"Object.assign({dice.pick('Object.create(null)', 'new (class Row {})()')}, {members()})",
        lambda: f"new (class Model {{ toJSON() {{ return {members()}; }} }})()",
        lambda: f"{{ id: 1, get lazy() {{ return {anything(dice, depth - 1)}; }} }}",
    )()


def typed(dice, depth):
    """Returns a type of a declaration, and a value that usually has it."""
    form = dice.pick("json", "json", "json", "text", "number", "file", *["list", "optional", "record"] * bool(depth))
    if form in ("json", "text", "number", "file"):
        values = {"text": json.dumps(text(dice)), "number": number(dice), "file": file(dice)}
        return form, values[form] if form in values and dice.chance(90) else anything(dice, 3)
    kind, value = typed(dice, depth - 1)
    if form == "record":
        more = dice.pick("", "", "b: undefined", "b: 1", "$unreadable: ['b']")
        return {"record": [{"name": "a", "type": kind}]}, f"{{ a: {value}, {more} }}"
    return {form: kind}, f"[{value}]" if form == "list" else dice.pick(value, value, "null", "undefined")


def generate(dice, case):
    kind, value = typed(dice, 2)
    case.files["value.js"] = f"export const type = {json.dumps(kind)};\nexport const make = (upload) => ({value});\n"
