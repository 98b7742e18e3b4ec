"""Checks the HTML of the built site: check_links.py DIRECTORY

Every link and anchor must resolve, nothing may be loaded from another host, and no Markdown may be left as text. The
last happens where GitHub is more lenient than MkDocs, such as for a list or a table without a blank line before it.
"""

import os
import re
import sys
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

MARKDOWN = re.compile(r"```|\]\(|\*\*|\|-{2,}|\n *(?:[-*]|1\.) ")
# Any other element is text in angle brackets, which a browser would hide.
ELEMENTS = set("""a blockquote body br code div em form h1 h2 h3 h4 head header hr html img input li link main
    meta nav ol p pre script strong table tbody td th thead title tr ul""".split())


class Page(HTMLParser):
    def __init__(self, path: Path) -> None:
        super().__init__()
        self.anchors = {""}
        self.links: set[str] = set()
        self.faults: list[str] = []
        self.in_code = False
        self.feed(path.read_text(encoding="utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.in_code = self.in_code or tag == "code"
        if tag not in ELEMENTS:
            self.faults.append(f"<{tag}> is taken for HTML")
        for name, value in attrs:
            if name == "id" and value:
                self.anchors.add(value)
            elif name in ("href", "src", "action") and value:
                if not urlsplit(value).netloc:
                    self.links.add(value)
                elif tag != "a":
                    self.faults.append(f"{value} is loaded from another host")

    def handle_endtag(self, tag: str) -> None:
        self.in_code = self.in_code and tag != "code"

    def handle_data(self, data: str) -> None:
        if not self.in_code and MARKDOWN.search(data):
            self.faults.append(f"Markdown is left as text: {data.strip()[:100]!r}")


def main(site: Path) -> int:
    files = {str(path) for path in site.rglob("*") if path.is_file()}
    pages = {path: Page(Path(path)) for path in sorted(files) if path.endswith(".html")}
    faults = 0
    for path, page in pages.items():
        for link in sorted(page.links - {"data:,"}):
            name, _, anchor = link.partition("#")
            target = os.path.normpath(os.path.join(os.path.dirname(path), unquote(name))) if name else path
            if target not in files or (target in pages and anchor not in pages[target].anchors):
                page.faults.append(f"the link to {link} leads nowhere")
        for fault in page.faults:
            print(f"{os.path.relpath(path, site)}: {fault}")
        faults += len(page.faults)
    print(f"{len(pages)} pages, {sum(len(page.links) for page in pages.values())} links, {faults} faults")
    return 0 if pages and faults == 0 else 1


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]).resolve()))
