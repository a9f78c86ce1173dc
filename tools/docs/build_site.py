"""Builds the manual's site in dist/docs/site.

The pages are plain GitHub Markdown. This copies them in the dialect of Zensical, and runs that on the copies.
"""

import json
import posixpath
import re
import shutil
import subprocess
import sys
import textwrap
from collections.abc import Collection
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
INDEX = "docs/README.md"
REPOSITORY = "https://github.com/leasehold/leasehold/blob/main/"

Navigation = list[dict[str, "str | Navigation"]]

_BODY = r"(?:(?!```).*\n)*```$"
_LANGUAGE_PAIR = re.compile(rf"^(```go\b.*\n{_BODY})(?:\s|<!--(?s:(?!-->).)*-->)*^(```python\b.*\n{_BODY})", re.M)
_CODE_OR_LINK = re.compile(r"^ *```(?s:.*?)^ *```$|`[^`\n]*`|\]\(([^):#\s]+)(#[^)\s]*)?\)", re.M)


def site_path(file: str) -> str:
    """Map a path in the repository to one in the site."""
    return file.removeprefix("docs/") if file.startswith("docs/") else f"project/{file}"


def resolve(page: str, link: str) -> str:
    return posixpath.normpath(posixpath.join(posixpath.dirname(page), link))


def read_index(text: str) -> tuple[Navigation, set[str]]:
    """Return the navigation and its pages. A heading opens a section, and a list item's first link is a page."""
    levels: list[Navigation] = [[{"Contents": site_path(INDEX)}]]
    pages = {INDEX}
    for line in text.splitlines():
        if heading := re.match(r"#(#+) (.+)", line):
            section: Navigation = []
            del levels[len(heading[1]) :]
            levels[-1].append({heading[2]: section})
            levels.append(section)
        elif link := re.match(r"- \[(.+?)\]\(([^)#]+)", line):
            page = resolve(INDEX, link[2])
            pages.add(page)
            levels[-1].append({link[1]: site_path(page)})
    return levels[0], pages


def relink(page: str, text: str, files: Collection[str]) -> str:
    """Point each relative link at the site's copy of its target, or else at the repository."""

    def replace(match: re.Match[str]) -> str:
        if not match[1]:
            return match[0]
        target = resolve(page, match[1])
        url = REPOSITORY + target
        if target in files:
            url = posixpath.relpath(site_path(target), posixpath.dirname(site_path(page)) or ".")
        return f"]({url}{match[2] or ''})"

    return _CODE_OR_LINK.sub(replace, text)


def convert_blocks(text: str) -> str:
    """Turn a Go block and the Python block after it into tabs, and a block's `file=NAME` into its title."""

    def fence(match: re.Match[str]) -> str:
        file = re.search(r"\bfile=(\S+)", match[2])
        return match[1] + (f' title="{file[1]}"' if file else "")

    def tabs(match: re.Match[str]) -> str:
        go, python = (textwrap.indent(block, "    ") for block in match.groups())
        return f'\n===! "Go"\n\n{go}\n\n=== "Python"\n\n{python}\n'

    return _LANGUAGE_PAIR.sub(tabs, re.sub(r"(?m)^( *```\w+) (.*)", fence, text))


def build(root: Path) -> int:
    navigation, pages = read_index((root / INDEX).read_text("utf-8"))
    files = pages | {file.relative_to(root).as_posix() for file in (root / "docs").rglob("*") if file.is_file()}
    if unlisted := sorted(file for file in files - pages if file.endswith(".md")):
        sys.exit(f"{INDEX} does not list {', '.join(unlisted)}")
    out = root / "dist/docs"
    shutil.rmtree(out, ignore_errors=True)
    for file in files:
        copy = out / "pages" / site_path(file)
        copy.parent.mkdir(parents=True, exist_ok=True)
        if file in pages:
            copy.write_text(convert_blocks(relink(file, (root / file).read_text("utf-8"), files)), "utf-8")
        else:
            shutil.copy(root / file, copy)
    settings = Path(__file__).with_name("site.yml").read_text("utf-8")
    (out / "mkdocs.yml").write_text(f"{settings}nav: {json.dumps(navigation)}\n", "utf-8")
    built = subprocess.run([sys.executable, "-m", "zensical", "build", "--strict"], cwd=out, capture_output=True)
    print((built.stdout + built.stderr).decode(), end="")  # unittest hides this unless a test fails
    return built.returncode


if __name__ == "__main__":
    sys.exit(build(ROOT))
