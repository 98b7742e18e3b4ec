"""Adapts the manual, which is written for GitHub's Markdown in a checkout, to MkDocs.

The navigation is read from docs/index.md. A file or directory outside docs/ that a page links to becomes a page under
source/, so the site needs no address of the repository. Diagrams are drawn by Mermaid from node_modules, and stay as
text if that is not installed.
"""

import json
import posixpath
import re
import shutil
import tempfile
from pathlib import Path
from typing import Callable, Iterator

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.exceptions import PluginError
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page

ROOT = Path(__file__).resolve().parents[2]
MERMAID = ROOT / "node_modules/@mermaid-js/tiny/dist/mermaid.tiny.js"
PRODUCTS = {"node_modules", "__pycache__", "build", "dist", "clusterd-data"}  # of running an example in a checkout
IMAGES = {".png", ".svg"}

FENCE = re.compile(r"^(`{3,})([^`\n]*)\n(.*?)^\1$", re.M | re.S)
LINK = re.compile(r"\]\((?![a-z]+:|#)([^)#\s]+)(#[^)\s]*)?\)")
TEST_COMMENT = re.compile(r"^<!-- .* -->\n", re.M)

staging = tempfile.TemporaryDirectory(prefix="clusterd-site.")
origins: dict[str, str] = {}  # The path in the repository of each page under source/.


def outside_fences(text: str, change: Callable[[str], str], fence: Callable[[re.Match[str]], str]) -> str:
    parts, end = [], 0
    for match in FENCE.finditer(text):
        parts += [change(text[end:match.start()]), fence(match)]
        end = match.end()
    return "".join(parts) + change(text[end:])


def target_of(origin: str, link: str) -> str:
    """Resolves a link in the file or directory `origin` to a path in the repository."""
    base = origin if (ROOT / origin).is_dir() else posixpath.dirname(origin)
    target = posixpath.normpath(posixpath.join(base, link))
    if target.startswith(("..", "/")) or not (ROOT / target).exists():
        raise PluginError(f"{origin}: the link to {link} leads nowhere")
    return "docs/index.md" if target == "docs" else target


def page_of(path: str) -> str:
    """MkDocs skips names that begin with a dot, and would turn README.md into the index of its directory."""
    if path.startswith("docs/"):
        return path[len("docs/"):]
    name = "source/" + re.sub(r"(^|/)\.", r"\1dot-", path)
    if (ROOT / path).is_dir():
        return name + "/index.md"
    return name if Path(path).suffix in IMAGES else name + ".md"


def markdown_of(path: str) -> str:
    source = ROOT / path
    if source.is_dir():
        names = sorted(each.name for each in source.iterdir() if each.name not in PRODUCTS and each.name[0] != ".")
        return f"# `{path}/`\n\n" + "".join(f"- [`{name}`]({name})\n" for name in names)
    text = source.read_text(encoding="utf-8", errors="replace")
    if source.suffix == ".md":
        return text
    fence = "`" * max([3] + [len(run) + 1 for run in re.findall("`+", text)])
    return f"# `{path}`\n\n{fence}\n{text.rstrip()}\n{fence}\n"


def targets_in(origin: str, text: str) -> Iterator[str]:
    return (target_of(origin, link) for link, _ in LINK.findall(FENCE.sub("", text)))


def pages_in(section: str) -> list[str]:
    """Returns the site's pages to which a section of the index links as a whole."""
    return [page_of(target_of("docs/index.md", link)) for link, anchor in LINK.findall(section) if not anchor]


def on_config(config: MkDocsConfig) -> None:
    sections = (ROOT / "docs/index.md").read_text(encoding="utf-8").split("\n## ")[1:]
    config["nav"] = [{"Contents": "index.md"}] + [
        {section.partition("\n")[0]: pages_in(section)}
        for section in sections
    ]
    config["mdx_configs"]["toc"] = {"slugify": github_anchor, "anchorlink": True}
    config["extra"]["mermaid"] = MERMAID.exists()


def github_anchor(heading: str, separator: str) -> str:
    return re.sub(r"[^a-z0-9 _-]", "", heading.lower()).replace(" ", separator)


def on_files(files: Files, config: MkDocsConfig) -> Files:
    def add(name: str, content: bytes) -> None:
        path = Path(staging.name, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
        files.append(File(name, staging.name, config["site_dir"], config["use_directory_urls"]))

    origins.clear()
    pending = ["README.md"]
    for file in files.documentation_pages():
        pending += targets_in("docs/" + file.src_uri, Path(file.abs_src_path).read_text(encoding="utf-8"))
    while pending:
        path = pending.pop()
        if path.startswith("docs/") or page_of(path) in origins:
            continue
        origins[page_of(path)] = path
        if Path(path).suffix in IMAGES:
            add(page_of(path), (ROOT / path).read_bytes())
        else:
            text = markdown_of(path)
            add(page_of(path), text.encode())
            pending += targets_in(path, text)
    add("search.md", b'# Search\n\n<div id="results" aria-live="polite"></div>\n')
    return files


def on_page_markdown(markdown: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    name = page.file.src_uri
    return for_site(markdown, origins.get(name, "docs/" + name), name)


def for_site(markdown: str, origin: str, name: str) -> str:
    """Adapts the links and fences of the repository's file `origin` to its place `name` in the site."""

    def link(match: re.Match[str]) -> str:
        target = posixpath.relpath(page_of(target_of(origin, match[1])), posixpath.dirname(name) or ".")
        return f"]({target}{match[2] or ''})"

    def fence(match: re.Match[str]) -> str:
        language, _, saved = match[2].partition(" file=")
        caption = f'<p class="file">{saved}</p>\n\n' if saved else ""
        return f"{caption}{match[1]}{language}\n{match[3]}{match[1]}"

    return outside_fences(markdown, lambda text: LINK.sub(link, TEST_COMMENT.sub("", text)), fence)


def on_page_content(html: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    """GitHub removes the backslash from a `\\|` in a table even within code."""
    return re.sub(r"<table>.*?</table>", lambda table: table[0].replace("\\|", "|"), html, flags=re.S)


def write_llms_txt(site: Path) -> None:
    """Writes the index as llms.txt, and each page as Markdown beside its HTML, for language models to read."""
    docs = ROOT / "docs"
    titles = {}
    pages = {page.relative_to(docs).as_posix(): page for page in docs.rglob("*.md")}
    pages.update({name: Path(staging.name, name) for name in origins if name.endswith(".md")})
    for name, page in pages.items():
        text = page.read_text(encoding="utf-8")
        titles[name] = text.partition("\n")[0].lstrip("# ")
        (site / name).write_text(for_site(text, origins.get(name, "docs/" + name), name), encoding="utf-8")
    introduction, *sections = (docs / "index.md").read_text(encoding="utf-8").split("\n## ")
    lines = ["# clusterd", "", "> " + introduction.split("\n\n")[1]]
    for section in sections:
        lines += ["", "## " + section.partition("\n")[0], ""]
        lines += [f"- [{titles[link]}]({link})" for link in pages_in(section)]
    (site / "llms.txt").write_text("\n".join(lines) + "\n", encoding="utf-8")


def on_post_build(config: MkDocsConfig) -> None:
    """Writes the searchable text as a script, because a page that is opened as a file cannot fetch JSON."""
    site = Path(config["site_dir"])
    write_llms_txt(site)
    index = site / "search/search_index.json"
    entries = json.loads(index.read_text(encoding="utf-8"))["docs"]
    titles = {entry["location"]: entry["title"] for entry in entries}
    sections = []
    for entry in entries:
        page, _, anchor = entry["location"].partition("#")
        if anchor and entry["text"] and (page.endswith(".md.html") or not page.startswith("source/")):
            sections.append({**entry, "page": titles.get(page, "")})
    (site / "search/sections.js").write_text(f"window.sections = {json.dumps(sections)};\n", encoding="utf-8")
    index.unlink()
    if MERMAID.exists():
        shutil.copyfile(MERMAID, site / "mermaid.js")
