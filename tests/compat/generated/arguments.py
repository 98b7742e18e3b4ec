"""Arguments on their way from the command line of clusterctl to a workflow, and on to the words of a step's command."""

import json

from spellings import PATHS, any_type, as_json, declared, preamble, spelled, text


def words_for(dice, expression, kind):
    """The words of `exec` that use an expression. A File is left out, because its path differs between nodes."""
    if "File" in declared(kind):
        return []
    form = kind if isinstance(kind, str) else kind[0]
    if form == "optional" or (form == "list" and dice.chance(70)):
        return [f"...{expression}"]
    if form == "record" and dice.chance(70):
        return words_for(dice, f"{expression}.a", kind[1]) + words_for(dice, f"{expression}.b", kind[2])
    before, after = dice.pick("", "--x=", "{{", "$", "é "), dice.pick("", ".txt", "}}")
    inserted = 'f"' + before + "{" + expression + "}" + after + '"'
    return [dice.pick(expression, expression, inserted, f"({expression})")]


def generate(dice, case):
    kinds = {name: any_type(dice) for name in ["x", "y", "z"][:dice.pick(1, 1, 2, 3)]}
    signature = ", ".join(f"{name}: {declared(kind)}" for name, kind in kinds.items())
    names = ", ".join(kinds)
    words = [word for name, kind in kinds.items() for word in words_for(dice, name, kind)]
    words.insert(dice.randint(0, len(words)), json.dumps(text(dice), ensure_ascii=False))
    members = ", ".join(f"{name}: {name}" for name in kinds)
    case.files["values.flow"] = preamble(f"workflow {case.name}({signature}) -> Json {{ {{{members}}} }}\n")
    case.files["words.flow"] = preamble(
        f'process {case.name}Print({signature}) -> Text {{ exec = ["printf", "<%s>", {", ".join(words)}]'
        f"  stdout = text  retries = 0 }}\n"
        f"workflow {case.name}Words({signature}) -> Text {{ {case.name}Print({names}) }}\n")
    case.files["args.json"] = "{" + ", ".join(f'"{name}": {as_json(dice, kind)}' for name, kind in kinds.items()) + "}"
    if "File" in signature:
        case.files.update(PATHS)

    given = {name: spelled(dice, kind) for name, kind in kinds.items()}
    named = dice.sample(list(given), dice.randint(1, len(given)))
    separator = ["--"] * dice.chance(50)
    case.commands = {
        "plain": ["run", "values.flow", *separator, *list(given.values())[:None if dice.chance(90) else -1]],
        "--set": ["run", "values.flow", *(word for name in named for word in ("--set", f"{name}={given[name]}")),
                  *separator, *(value for name, value in given.items() if name not in named)],
        "--args": ["run", "values.flow", "--args", "args.json"],
        "words": ["run", "words.flow", "--args", "args.json"],
    }
