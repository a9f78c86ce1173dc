"""Tells `leasehold dev --reload` which files to watch."""

import contextlib
import os
import site
import sysconfig
import time
from importlib.machinery import SourceFileLoader
from types import CodeType

_FRESH = 2  # seconds


def report_imports() -> None:
    """Append each module that is imported from now on to dev's list, unless it is installed.

    `sys.modules` would lack a module with a syntax error, and the version of the file that was read.
    """
    listing = os.environ.pop("_LEASEHOLD_SOURCES", "")
    if not listing:
        return
    folders = [sysconfig.get_path("stdlib"), site.getusersitepackages(), *site.getsitepackages()]
    installed = tuple(folder + os.sep for folder in folders)
    get_cached_code = SourceFileLoader.get_code

    def get_code(self: SourceFileLoader, fullname: str) -> CodeType | None:
        path = os.path.abspath(self.path)
        if not path.startswith(installed):
            with contextlib.suppress(OSError):
                stat = os.stat(path)
                with open(listing, "ab") as lines:
                    lines.write(os.fsencode(f"{stat.st_mtime_ns}/{stat.st_size} {path}\n"))
                # Cached bytecode is dated in whole seconds, so it could hide a second edit of the same size.
                if time.time() - stat.st_mtime < _FRESH:
                    return self.source_to_code(self.get_data(path), path)
        return get_cached_code(self, fullname)

    SourceFileLoader.get_code = get_code  # type: ignore[method-assign,assignment]
