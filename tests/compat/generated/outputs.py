"""Steps that write a tree of files, and declare their outputs by paths and patterns that are derived from its names."""

import json

LETTERS = ["a", "a", "b", "B", "1", "10", "2", ".", "-", "_", " ", "é", "*", "?", "[", "]", "!", "{", ",", "\\"]
# Each argument is a letter for what to make, and a path.
SCRIPT = ('for each; do p=./${each#?}; mkdir -p "${p%/*}"; case $each in f*) printf %s "$p" >"$p" ;; d*) mkdir "$p" ;; '
          'x*) : >"$p"; chmod 755 "$p" ;; l*) ln -s "$0" "$p" ;; esac; done 2>/dev/null; true')


def name(dice):
    stem = dice.pick("", "", "", ".") + dice.pick("a", "b", "B") + dice.joined(LETTERS, 0, 2)
    return stem + dice.pick("", ".txt", ".txt", ".tar.gz")


def wildcard(dice, letter):
    if letter == "/" or dice.chance(65):
        return letter
    return dice.pick("*", "*", "*", "?", "?", f"[{letter}]", "[a-z]", "[!a]", "[^a]", "[]a]", "[[:alpha:]]",
                     "\\" + letter)


def pattern_for(dice, path):
    folder, slash, last = path.rpartition("/")
    if dice.chance(50):
        return dice.pick(folder, "*" * bool(slash)) + slash + dice.pick("*", "*.txt", ".*", "?*", last[0] + "*", "*.*")
    if dice.chance(10):
        return dice.pick("**/", "*/../", "{a,b}") + last
    return "".join(wildcard(dice, letter) for letter in path)


def declare(dice, entries):
    """Returns a type and its `output`. That may insert the argument `id`, which is the start of the first path."""
    entry = dice.choice(entries)
    path, kind = entry[1:], "Directory" if entry[0] == "d" else "File"
    if "/" in path and dice.chance(20):
        path, kind = path.rpartition("/")[0], "Directory"
    is_list = dice.chance(65)
    written = dice.choice([""] * 15 + ["./"] * 4 + [".//"]) + (pattern_for(dice, path) if is_list else path)
    written += dice.pick("/", "/.", "x") if dice.chance(10) else ""
    word = json.dumps(written, ensure_ascii=False)
    if dice.chance(20):
        word = 'f"{id}' + ("*" if is_list else "") + '"'
    return (f"[{kind}]" if is_list else kind) + "?" * dice.chance(25), word


def generate(dice, case):
    folders = ["", "", *dice.some(lambda: name(dice) + "/", 0, 2)]
    folders.append(folders[-1] + name(dice) + "/")
    entries = dice.some(lambda: dice.choice("ffffffdxl") + dice.choice(folders) + name(dice), 2, 9)
    kind, output = declare(dice, entries)
    if dice.chance(30):
        other, second = declare(dice, entries)
        kind, output = dice.pick((f"{{a: {kind}, b: {other}}}", f"{{a: {output}, b: {second}}}"),
                                 (f"({kind}) * ({other})", f"[{output}, {second}]"))
    case.files["input.txt"] = "input\n"
    start = entries[0][1:dice.pick(3, None)]
    case.files["args.json"] = json.dumps({"id": start, "entries": entries, "input": "input.txt"})
    signature = f"(id: Text, entries: [Text], input: File) -> {kind}"
    target = json.dumps(dice.choice(entries)[1:], ensure_ascii=False)
    case.files["outputs.flow"] = f"""import File
import Directory
process {case.name}Write{signature} {{
  exec = ["sh", "-c", {json.dumps(SCRIPT)}, {target}, ...entries]
  output = {output}
  retries = 0
}}
workflow {case.name}{signature} {{ {case.name}Write(id, entries, input) }}
"""
    case.commands["output"] = ["run", "outputs.flow", "--args", "args.json"]
