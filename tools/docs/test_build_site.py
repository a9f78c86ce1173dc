import re
import tempfile
import unittest
from pathlib import Path

from build_site import REPOSITORY, build

PYTHON = "```python file=shop.py\nx = a[0](b)\n```\n"
GO = "```go\nx := 1\n```\n"


class SiteTest(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.root / "docs").mkdir()
        (self.root / "docs/README.md").write_text("# Manual\n\n## Start\n\n- [Guide](guide.md)\n")

    def build(self, guide: str) -> int:
        (self.root / "docs/guide.md").write_text(f"# Guide\n\n{guide}")
        return build(self.root)

    def test_page_has_tabs_and_loads_only_its_own_files(self) -> None:
        apart = f"{GO}<!-- a -->\n\nSee [this](../go.mod).\n\n<!-- b -->\n{PYTHON}"
        self.assertEqual(self.build(f"{apart}\n{GO}\n<!-- test -->\n{PYTHON}\n{GO}{PYTHON}"), 0)
        html = (self.root / "dist/docs/site/guide/index.html").read_text()
        self.assertEqual(re.findall(r'<label for="__tabbed_\d_[12]">(\w+)', html), ["Go", "Python"] * 2)
        self.assertEqual(html.count('"filename">shop.py'), 3)
        self.assertEqual(re.findall(re.escape(REPOSITORY) + r"([\w./]+)", html), ["go.mod"])
        self.assertNotRegex(html, r'<(link|script|img)\b[^>]*(href|src)="(https?:)?//')

    def test_broken_anchor_fails(self) -> None:
        self.assertNotEqual(self.build("[Start](README.md#finish)"), 0)

    def test_unlisted_page_fails(self) -> None:
        (self.root / "docs/lost.md").write_text("# Lost")
        with self.assertRaisesRegex(SystemExit, "does not list docs/lost.md"):
            self.build("")
