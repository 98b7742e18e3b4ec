"""Makes pytest print "skipped: REASON", the line that tools/test looks for, for each test or file that it skips."""

from typing import Any


def pytest_terminal_summary(terminalreporter: Any) -> None:
    for report in terminalreporter.stats.get("skipped", []):
        reason = report.longrepr[2].removeprefix("Skipped: ")
        terminalreporter.write_line(f"skipped: {reason} ({report.nodeid})")
