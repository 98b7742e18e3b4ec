"""Makes pytest print "skipped: REASON", the line that tools/test looks for, for each test or file that it skips.

It also has the fixtures that several files use.
"""

from typing import Any, Iterator

import pytest


@pytest.fixture
def own_converters(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """The converters that a test registers end with it."""
    from clusterd import converters
    monkeypatch.setattr(converters, "_registered", {})
    yield
    for clear in converters.on_register:
        clear()


def pytest_terminal_summary(terminalreporter: Any) -> None:
    for report in terminalreporter.stats.get("skipped", []):
        reason = report.longrepr[2].removeprefix("Skipped: ")
        terminalreporter.write_line(f"skipped: {reason} ({report.nodeid})")
