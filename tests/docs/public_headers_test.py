"""Checks the boundary between public and internal headers that reference/headers.md describes.

Each rule is first applied to input that breaks it, and then to the repository."""

import re
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

from pages import MANUAL, ROOT, blocks_of

HEADERS = ROOT / "include/raftkit"
# These declare only detail:: names, but programs that were written for a release include them.
DETAIL_ONLY_EXCEPTIONS = {"coroutine.hpp", "transport/wire/notes.hpp"}
# groups_bench compares a group's memory with the size of its internal objects.
USES_INTERNALS = {"bench/groups/internals.hpp"}

TOKEN = re.compile(r"""//[^\n]*|/\*.*?\*/|^\#(?:\\\n|[^\n])*|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|"""
                   r"""\d[\w'.]*|'(?:\\.|[^'\\\n])+'|\w+|::|\S""", re.DOTALL | re.MULTILINE)


def tokens_of(code: str) -> list[str]:
    """Returns the C++ tokens, without comments, preprocessor lines and raftkit's namespace macros."""
    return [found[0] for found in TOKEN.finditer(code)
            if not found[0].startswith(("//", "/*", "#", "RAFTKIT_NAMESPACE"))]


def scopes_declared(code: str) -> set[str]:
    """Returns a set with "detail" if there is code inside a detail namespace, and "public" if there is any outside."""
    scopes = {"public"} if re.search(r"^#define ", code, re.MULTILINE) else set()  # Macros have no namespace.
    is_detail: list[bool] = []  # one element for each open brace
    for text, end in re.findall(r"([^{}]*)([{}]|$)", " ".join(t for t in tokens_of(code) if t[-1] not in "\"'")):
        namespace = re.search(r"\bnamespace ([\w: ]*)$", text) if end == "{" else None
        if text[:namespace.start() if namespace else None].strip():
            scopes.add("detail" if any(is_detail) else "public")
        if end == "{":
            is_detail.append(namespace is not None and "detail" in namespace[1].split())
        elif end == "}":
            is_detail.pop()
    return scopes


def is_internal(header: str) -> bool:
    return not {"detail", "impl"}.isdisjoint(Path(header).parts)


def path_problems(headers: Iterable[str], list_name: str) -> Iterator[str]:
    for header in sorted(headers):
        if not (HEADERS / header).is_file():
            yield f"{list_name} lists {header}, which does not exist"
        elif is_internal(header):
            yield f"{list_name} lists {header}, which is in an internal folder"


def usage_problems(place: str, code: str, public: set[str]) -> Iterator[str]:
    for header in re.findall(r'#\s*include\s*[<"]raftkit/([^>"]+)', code):
        if header not in public:
            yield f"{place} includes {header}, which headers.md does not list"
    if re.search(r"\bdetail ::|:: detail\b|\bnamespace detail\b", " ".join(t for t in tokens_of(code) if t[-1] != '"')):
        yield f"{place} uses the namespace detail"


def placement_problems(header: str, code: str) -> Iterator[str]:
    if not is_internal(header) and header not in DETAIL_ONLY_EXCEPTIONS and scopes_declared(code) == {"detail"}:
        yield f"{header} declares only detail:: names; move it to a detail/ folder"


def listing_problems(header: str, public_or_released: set[str]) -> Iterator[str]:
    if not is_internal(header) and header not in public_or_released:
        yield f"{header} is neither public nor internal; list it in headers.md or move it to a detail/ folder"


def check_that_rules_can_fail() -> None:
    assert list(path_problems(["missing.hpp"], "list"))
    assert list(path_problems(["storage/wal/impl/wal.hpp"], "list"))
    for code in ("#include <raftkit/node/driver.hpp>", "raftkit::detail::f();", "detail::f();",
                 "using namespace raftkit::detail;", "using namespace detail;"):
        assert list(usage_problems("code", code, {"open.hpp"})), code
    assert not list(usage_problems("code", "#include <raftkit/open.hpp>\nf(why.detail);  // detail::f", {"open.hpp"}))
    internal = "#pragma once\nnamespace testing::detail { struct a { char b = '}'; }; }\n"
    assert list(placement_problems("node/a.hpp", internal))
    assert not list(placement_problems("node/detail/a.hpp", internal))
    assert not list(placement_problems("node/a.hpp", internal + "using b = testing::detail::a;"))
    assert list(listing_problems("node/details.hpp", {"open.hpp"}))
    for header in ("open.hpp", "node/detail/leader/a.hpp", "impl/a.hpp"):
        assert not list(listing_problems(header, {"open.hpp"})), header


def user_code() -> Iterator[tuple[str, str]]:
    """Yields the place and the text of all code that must use only the public interface."""
    pages = [ROOT / "README.md", *MANUAL.rglob("*.md")]
    for folder in (ROOT / "examples", ROOT / "bench"):
        pages += folder.rglob("*.md")
        for source in folder.rglob("*.[ch]pp"):
            yield str(source.relative_to(ROOT)), source.read_text(encoding="utf-8")
    for page in pages:
        for block in blocks_of(page):
            if block.language == "cpp":
                yield f"{page.relative_to(ROOT)}:{block.line}", block.code


def problems() -> Iterator[str]:
    page = (MANUAL / "reference/headers.md").read_text(encoding="utf-8")
    public = set(re.findall(r"^\| `<raftkit/(\S+)>`", page, re.MULTILINE))
    yield from path_problems(public, "headers.md")
    lines = Path(__file__).with_name("released_headers.txt").read_text(encoding="utf-8").splitlines()
    released = {line for line in lines if not line.startswith("#")}
    yield from path_problems(released, "released_headers.txt")
    for place, code in user_code():
        if place not in USES_INTERNALS:
            yield from usage_problems(place, code, public)
    for header in HEADERS.rglob("*.hpp"):
        name = header.relative_to(HEADERS).as_posix()
        yield from listing_problems(name, public | released)
        yield from placement_problems(name, header.read_text(encoding="utf-8"))


if __name__ == "__main__":
    check_that_rules_can_fail()
    sys.exit("\n".join(problems()) or None)
