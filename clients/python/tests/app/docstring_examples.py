"""The examples in the package's docstrings. As a program, it prints them as one module for mypy."""

import ast
import re
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

import leasehold

SHOP = Path(__file__).with_name("example_shop.py")


@dataclass
class Example:
    name: str
    code: str

    @property
    def kind(self) -> Literal["test", "definition", "client", "steps"]:
        if "leasehold_env" in self.code or self.code.startswith("def test_"):
            return "test"
        if self.code.startswith(("@", "def ")):
            return "definition"
        return "client" if re.search(r"\b(client|task)\.", self.code) else "steps"

    def as_function(self) -> str:
        """Return a function with the example as its body. Its parameters are what the example's kind can use."""
        prefix = "Async" if self.name.startswith("Async") else ""
        parameters = {
            "test": "leasehold_env: leasehold.testing.Env",
            "definition": "",
            "client": f"client: leasehold.{prefix}Client, task: leasehold.{prefix}TaskHandle[str]",
            "steps": "run: leasehold.Run",
        }
        return f"async def {self.name}({parameters[self.kind]}) -> None:\n{textwrap.indent(self.code, '    ')}\n"


def find(parent: ast.Module | ast.ClassDef, prefix: str = "") -> Iterator[Example]:
    for node in parent.body:
        if isinstance(node, ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
            code = (ast.get_docstring(node) or "").partition("\nExample:\n")[2]
            if code:
                yield Example(f"{prefix}{node.name}_example", textwrap.dedent(code))
        if isinstance(node, ast.ClassDef):
            yield from find(node, f"{node.name}_")


EXAMPLES = [
    example
    for file in sorted(Path(leasehold.__file__).parent.rglob("*.py"))
    for example in find(ast.parse(file.read_bytes()))
]

if __name__ == "__main__":
    print(SHOP.read_text(), *(example.as_function() for example in EXAMPLES), sep="\n\n")
