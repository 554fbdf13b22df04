"""Generates the mutants of the decoder, and puts them behind a switch.

cargo-mutants, which tools/mutants uses, builds once for each mutant. With the sanitizer that takes longer than the fuzzing.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import tree_sitter_rust
from tree_sitter import Language, Node, Parser

# The functions of the decoder in each file of codec/src.
DECODER = {
    "decode.rs": ".*",
    "texts.rs": ".*",
    "wire.rs": "Reader.*::(at|position|left|uvarint)|uvarint_at|no_uvarint|ascii_prefix|is_utf8_slow",
}
OPERATORS = {
    "<": "<= >", "<=": "< >", ">": ">= <", ">=": "> <", "==": "!=", "!=": "==", "&&": "||", "||": "&&",
    "+": "- *", "-": "+", "*": "+", "/": "*", "<<": ">>", ">>": "<<", "&": "|", "|": "&", "+=": "-=", "-=": "+=",
}  # fmt: skip
# Code in these is not evaluated at run time, or is a test.
SKIPPED = re.compile(r"mod_item|const_item|attribute_item|macro_invocation|type_arguments|array_type|(?!match_).*_pattern")


@dataclass(frozen=True)
class Mutant:
    file: str
    line: int
    column: int
    start: int
    end: int
    original: str
    replacement: str

    def __str__(self) -> str:
        return " ".join(f"{self.file}:{self.line}:{self.column} `{self.original}` -> `{self.replacement}`".split())


def text(node: Node | None) -> str:
    return (node.text or b"").decode() if node else ""


def initializes(assignment: Node) -> bool:
    """Whether it follows a `let` without a value. The code does not compile without it."""
    before = assignment.parent and assignment.parent.prev_named_sibling
    return before is not None and before.type == "let_declaration" and not before.child_by_field_name("value")


def replacements(node: Node, role: str | None) -> Iterator[str]:
    """Yields each wrong form of an expression. `role` is its field name in its parent."""
    if role == "condition" and not node.type.startswith("let_"):
        yield from ("true", "false")
    match node.type:
        case "call_expression" if node.parent and node.parent.type == "expression_statement":
            yield "()"
        case "assignment_expression" if not initializes(node):
            yield f"_ = {text(node.child_by_field_name('right'))}"
        case "binary_expression" | "compound_assignment_expr":
            left, operator, right = (text(node.child_by_field_name(name)) for name in ("left", "operator", "right"))
            yield from (f"({left}) {other} ({right})" for other in OPERATORS.get(operator, "").split())
        case "integer_literal" if role != "field":
            number = int(text(node), 0)
            yield from (str(other) for other in (number - 1, number + 1) if other >= 0)
        case "boolean_literal":
            yield "false" if text(node) == "true" else "true"
        case "unary_expression" if text(node).startswith("!"):
            yield text(node)[1:]


def mutants_in(file: str, node: Node, role: str | None = None, owner: str = "") -> Iterator[Mutant]:
    if SKIPPED.fullmatch(node.type):
        return
    if node.type == "impl_item":
        owner = text(node.child_by_field_name("type")) + "::"
    if node.type == "function_item" and not re.fullmatch(DECODER[file], owner + text(node.child_by_field_name("name"))):
        return
    row, column = node.start_point
    for replacement in replacements(node, role):
        yield Mutant(file, row + 1, column + 1, node.start_byte, node.end_byte, text(node), replacement)
    for index, child in enumerate(node.children):
        child_role = node.field_name_for_child(index)
        if node.type != "match_pattern" or child_role == "condition":
            yield from mutants_in(file, child, child_role, owner)


def generate(sources: Path) -> list[Mutant]:
    parser = Parser(Language(tree_sitter_rust.language()))
    return [mutant for file in DECODER for mutant in mutants_in(file, parser.parse((sources / file).read_bytes()).root_node)]


def plant(sources: Path, mutants: list[Mutant]) -> None:
    """Rewrites the sources, so that each mutant is active if `crate::is_mutant` accepts its index."""
    for file in DECODER:
        # One piece for each byte keeps the offsets valid. Inner expressions are wrapped first.
        pieces = [bytes([byte]) for byte in (sources / file).read_bytes()]
        for index, mutant in sorted(enumerate(mutants), key=lambda pair: pair[1].end - pair[1].start):
            if mutant.file == file:
                switch = f"(if crate::is_mutant({index}) {{ {mutant.replacement} }} else {{ "
                pieces[mutant.start] = switch.encode() + pieces[mutant.start]
                pieces[mutant.end - 1] += b" })"
        (sources / file).write_bytes(b"".join(pieces))
