"""Extracts public declarations from C++ text, for the tests that compare the reference pages with the headers.

This is not a C++ parser. It handles the subset of the language that the public headers use."""

import re
from collections.abc import Iterator
from dataclasses import dataclass

from pages import ROOT

TOKEN = re.compile(r'"(?:\\.|[^"\\])*"|\d[\w\']*|\w+|::|->|<<|&&|\.\.\.|\S')
CLOSING = {"(": ")", "[": "]", "{": "}", "<": ">"}
Tokens = list[str]


@dataclass
class Declaration:
    """A function, variable, alias or type. `tokens` excludes the body of a function or class."""

    tokens: Tokens
    namespace: str
    members: list["Declaration"] | None = None  # the public members, if this is a class

    def class_name(self) -> str:
        """Returns the name if this declares a class or struct, or else an empty string."""
        head = without_template(self.tokens)
        if head[0] not in ("struct", "class"):
            return ""
        name = head[end_of(head, 1) + 1:] if head[1] == "[" else head[1:]
        return "".join(name[:name.index(":")] if ":" in name else name)


def tokens_of(text: str) -> Tokens:
    text = re.sub(r"//.*|^\s*#(?:.*\\\n)*.*|RAFTKIT_NAMESPACE_\w+", "", text, flags=re.MULTILINE)
    return TOKEN.findall(text)


def end_of(tokens: Tokens, start: int) -> int:
    """Returns the position of the bracket that closes the one at `start`."""
    depth = 0
    for at in range(start, len(tokens)):
        depth += (tokens[at] == tokens[start]) - (tokens[at] == CLOSING[tokens[start]])
        if depth == 0:
            return at
    raise ValueError(f"unbalanced brackets in {' '.join(tokens[start:start + 20])}")


def without_template(tokens: Tokens) -> Tokens:
    return tokens[end_of(tokens, 1) + 1:] if tokens[0] == "template" else tokens


def split_at_commas(tokens: Tokens) -> list[Tokens]:
    parts: list[Tokens] = [[]]
    at = 0
    while at < len(tokens):
        end = end_of(tokens, at) if tokens[at] in CLOSING else at
        if tokens[at] == ",":
            parts.append([])
        else:
            parts[-1] += tokens[at:end + 1]
        at = end + 1
    return parts if tokens else []


def parse(tokens: Tokens, namespace: str = "", public: bool = True) -> Iterator[Declaration]:
    start = at = 0
    while at < len(tokens):
        head = tokens[start:at]
        if tokens[at] == ":" and head in (["public"], ["protected"], ["private"]):
            public = head == ["public"]
            start = at + 1
        elif tokens[at] == "(":
            at = end_of(tokens, at)
        elif tokens[at] == ";":
            if head and public:
                yield Declaration(head, namespace)
            start = at + 1
        elif tokens[at] == "{":
            end = end_of(tokens, at)
            body, found = tokens[at + 1:end], Declaration(head, namespace)
            at = end
            if head[0] == "namespace":
                yield from parse(body, namespace + "".join(head[1:]) + "::")
            elif found.class_name():
                found.members = list(parse(body, public=without_template(head)[0] == "struct"))
                yield from [found] if public else []
            elif tokens[end + 1:end + 2] in ([";"], [","], ["<<"]):  # an initializer or a list of enumerators
                at += 1
                continue
            elif public:
                yield found
            start = at + 1
        at += 1


def declarations_in(header: str) -> list[Declaration]:
    """Returns the top-level declarations of a header, which is named relative to include/raftkit."""
    return list(parse(tokens_of((ROOT / "include/raftkit" / header).read_text(encoding="utf-8"))))


def is_function(tokens: Tokens) -> bool:
    tokens = without_template(tokens)
    if "(" not in tokens or tokens[0] == "using":
        return False
    opening = tokens.index("(")
    return "operator" in tokens or ("=" not in tokens[:opening] and tokens[opening + 1] != "*")


def variables_of(tokens: Tokens) -> Iterator[tuple[Tokens, str, Tokens]]:
    """Yields the type, name and initializer of each variable in a declaration such as `int a = 1, b`."""
    type_tokens: Tokens = []
    for part in split_at_commas(tokens):
        end = next((at for at, token in enumerate(part) if token in ("=", "{")), len(part))
        initializer = part[end + 1:] if part[end:end + 1] == ["="] else part[end:]
        name_at = part.index("(") + 2 if "(" in part[:end] else end - 1  # a function pointer, or a plain name
        type_tokens = part[:name_at] + part[name_at + 1:end] or type_tokens
        yield type_tokens, part[name_at], initializer
