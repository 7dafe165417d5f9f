"""Checks that reference/open.md, node.md and groups.md declare the same API as the headers.

Each declaration in a block that names this test must exist in a header. Each public member of a documented class, and
each public declaration of the headers in COMPLETE, must appear in such a block. Under a level-2 heading that names a
class, functions and variables are members of that class.

The comparison ignores parameter names, attributes and constraints. Where a header deduces a return type, the page may
spell it out."""

import re
import sys
from collections.abc import Iterable, Iterator

from declarations import (Declaration, Tokens, declarations_in, end_of, is_function, parse, split_at_commas, tokens_of,
                          variables_of)
from pages import MANUAL, blocks_of

PAGES = ("open.md", "node.md", "groups.md")
COMPLETE = ("open.hpp", "open_over.hpp", "node/open_options.hpp", "node/replicated.hpp",
            "node/detail/handle/node_handle.hpp", "base/result.hpp",
            "node/node.hpp", "node/drive/impl/loop.hpp", "node/drive/impl/manual.hpp", "port/operation.hpp",
            "node/waited.hpp", "node/clocks.hpp", "snapshot/opened_snapshot.hpp", "node/recover_offline.hpp",
            "node/recover_components.hpp", "node/recover_custom_host.hpp",
            "node/restore_to.hpp", "groups.hpp", "groups_custom.hpp", "node/hosting/options.hpp")
PARTIAL = ("admin.hpp", "base/error.hpp", "base/error_text.hpp", "base/instant.hpp", "core/types.hpp",
           "port/damage.hpp", "port/request_key.hpp", "io/clock.hpp", "io/watcher.hpp", "concepts/observer.hpp",
           "snapshot/store/file/published.hpp")
# The public members of this internal base class belong to `replicated`.
BASES = {"detail::node_handle": "replicated"}
# The node uses these members to queue a request. The constructors of the handles are for open() and
# open_host(), and node_defaults() is the initializer of host_options::node.
INTERNAL = re.compile(r"operation: .*\b(?:kind|next)\b|replicated: (?:explicit )?node_handle \("
                      r"|group_host: explicit|hosting::: node_options node_defaults")
# The pages show these internal types as the plain types that a caller passes.
PLAIN_TYPES = (("detail :: ", ""), ("any_duration", "duration"), ("raftkit :: chrono_duration auto", "duration"),
               ("chrono_duration auto", "duration"), ("chrono_duration", "class"), ("int = 0 , ", ""),
               ("auto timeout", "duration timeout"), ("exact_bool", "bool"), ("movable_machine", "class"),
               ("std :: invocable < error , std :: string_view >", "class"), ("inline ", ""),
               ("= reply_of < Machine >", "= / * see below * /"), ("const Error & why , const Empty & ...",
                                                                   "const error & why"),
               ("template < std :: same_as < error > Error , class ... Empty > ", ""))


def without_parameter_name(parameter: Tokens) -> Tokens:
    type_tokens, _, default = next(variables_of(parameter))
    return type_tokens + (["=", *default] if default else [])


def function_signature(tokens: Tokens) -> Tokens:
    """Drops parameter names, a trailing constraint, member initializers and `= default`."""
    opening = tokens.index("(")
    closing = end_of(tokens, opening)
    parameters = [" ".join(without_parameter_name(each)) for each in split_at_commas(tokens[opening + 1:closing])]
    rest = tokens[closing + 1:]
    end = next((at for at, token in enumerate(rest) if token in ("requires", ":", "=")), len(rest))
    return [*tokens[:opening + 1], " , ".join(parameters), ")", *rest[:end]]


def is_implied(text: str, scope: str) -> bool:
    """Returns whether this is a special member, a comparison or the like, which the pages describe in prose."""
    name = re.sub(r".*::|<.*", "", scope)
    return bool(re.search(rf"^(?:friend|static_assert|using \w+ ::|~)|operator = |\b{name} \( (?:const )?{name} &",
                          text))


def signatures_of(declaration: Declaration, scope: str = "") -> Iterator[tuple[str, str]]:
    """Yields the scope and the normalized text of a declaration and of its members."""
    text = re.sub(r"\[ \[ .*? \] \] ", "", " ".join(declaration.tokens))
    text = re.sub(r"> requires (?:(?:detail :: )?(?:std :: invocable|typed_command_of|is_callback) < .*? >"
                  r"|\( sizeof .*? 0 \))", ">", text)
    for internal, plain in PLAIN_TYPES:
        text = text.replace(internal, plain)
    tokens = text.split(" ")
    if declaration.class_name():
        name = declaration.namespace + declaration.class_name()
        if not scope:
            yield declaration.namespace, text.removesuffix(" : public node_handle")
        for member in declaration.members or []:
            yield from signatures_of(member, BASES.get(name, name))
    elif scope and is_implied(text, scope):
        return
    elif is_function(tokens):
        yield scope or declaration.namespace, " ".join(function_signature(tokens))
    elif tokens[0] in ("using", "enum", "template"):
        yield scope or declaration.namespace, re.sub(r"\( void \* \w+ \)", "( void * )", text)
    else:
        for type_tokens, name, initializer in variables_of(tokens):
            yield scope or declaration.namespace, " ".join([*type_tokens, name, *initializer])


def in_headers(headers: Iterable[str]) -> set[tuple[str, str]]:
    # Out-of-class definitions of member functions repeat a declaration.
    definition = re.compile(r"RAFTKIT_NODE|> :: (?:~ )?\w+ \(|open_options :: with")
    return {found for header in headers for each in declarations_in(header)
            if ("detail" not in each.namespace or each.namespace + each.class_name() in BASES)
            and not definition.search(" ".join(each.tokens))
            for found in signatures_of(each) if "detail" not in found[0]}


def in_page(name: str, classes: set[str]) -> Iterator[tuple[str, str]]:
    page = MANUAL / "reference" / name
    lines = page.read_text(encoding="utf-8").splitlines()
    for block in blocks_of(page):
        if block.source == "tests/docs/signatures_test.py":
            heading = [line for line in lines[:block.line] if line.startswith("## ")][-1][3:].strip("`")
            for each in parse(tokens_of(block.code)):
                top_level = each.class_name() or each.tokens[:2] == ["using", "clock_fn"]
                yield from signatures_of(each, heading if heading in classes and not top_level else "")


def documents(documented: tuple[str, str], actual: tuple[str, str]) -> bool:
    pattern = re.escape(actual[1]) if "->" in actual[1] else re.escape(actual[1]).replace("auto", ".+")
    return documented[0] == actual[0] and re.fullmatch(pattern, documented[1]) is not None


def overload_set(signature: tuple[str, str]) -> tuple[str, str]:
    """Maps the overloads that differ only in const, reference or std::chrono to the same value."""
    scope, text = signature
    if scope == "result":
        return scope, re.sub(r"\bconst |&&? ?| const| &&?", "", text).strip()
    return scope, text.partition(" -> ")[0]


def main() -> int:
    complete = in_headers(COMPLETE)
    actual = complete | in_headers(PARTIAL)
    classes = {scope for scope, _ in actual if scope and not scope.endswith("::")}
    documented = {found for page in PAGES for found in in_page(page, classes)}
    described = classes & {scope for scope, _ in documented}
    problems = [f"no header declares {scope}: {text}" for scope, text in documented
                if not any(documents((scope, text), each) for each in actual)]
    for scope, text in actual:
        # The level-2 headings stand for the heads of the large classes.
        is_head = re.search(r"\b(?:class|struct) (?:result|replicated|(?:open|host|group)_options|group_host|loop"
                            r"|manual)$", text)
        required = (scope in described or (scope, text) in complete) and not is_head
        if required and not INTERNAL.match(f"{scope}: {text}") and not any(
                documents(overload_set(each), overload_set((scope, text))) for each in documented):
            problems.append(f"not documented: {scope}: {text}")
    print(*sorted(problems), f"{len(documented)} declarations, {len(problems)} problems", sep="\n")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
