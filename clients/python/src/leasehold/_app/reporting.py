"""Progress reports of a step's function."""

import contextvars
from collections.abc import Callable

_MAX_LINE = 2000

reporter: contextvars.ContextVar[Callable[[str], None] | None] = contextvars.ContextVar(
    "leasehold_progress", default=None
)


def progress(text: str) -> None:
    """Show a line on the run's page and in the task's event stream, while the function of a `run.do` runs.

    It does not block, and the line is not journaled. Anywhere else, such as in a unit test, it does nothing.

    Args:
        text: The line. It is cut at 2,000 characters.

    Example:
        def index(pages: list[str]) -> None:
            for number, page in enumerate(pages, 1):
                leasehold.progress(f"page {number} of {len(pages)}")
                parse(page)
    """
    if report := reporter.get():
        report(str(text)[:_MAX_LINE])
