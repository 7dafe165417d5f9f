"""Reads the definitions of errors, and finds every (code, where) pair that the library's headers can produce.

A `where` is a literal or the name of a definition in base/detail/errors. Four forms are recognized without help:

    {errc::busy, 0, WHERE}         also with a named constant, or with a conditional in either place
    refuse(errc::busy, WHERE)      any call that takes a code and then a `where`
    invalid(WHERE)                 a function or lambda of the same file that passes its parameter on as `where`
    option_errors.name.with(...)   always has the code invalid_option

INDIRECT lists the rest. `find_errors` raises an exception if no rule gives the code of a definition, so a new form
cannot go unnoticed. The simulator (`testing/`) is not scanned.
"""

import functools
import re
from dataclasses import dataclass

from pages import ROOT

HEADERS = ROOT / "include/raftkit"

REQUEST_CODES = "cancelled timed_out stopped"

# (pattern, codes): each defined `where` that starts with the pattern occurs with these codes.
INDIRECT = [
    (r"s3_client\.", "io"),
    ("rocksdb: failed", "io no_space corrupt incompatible"),
    ("rocksdb: file", "io not_found no_space"),
    ("key_file: (a changed|a key as|a pipe|another|no such)", "unauthentic"),
    ("configuration: ", "invalid_option"),
    ("the |no snapshot reaches|beyond repair", "corrupt"),
    (r"io/files\.", "io not_found no_space"),
    (r"io/poller\.(add|change)", "io not_found"),
    (r"io/socket\.[a-z_]+$", "io"),
    ("propose$", "busy not_leader not_member not_started invalid_option reply_lost"),
    ("propose($|: applied)|replace_member: begun|change_members: committed", "outcome_unknown"),
    ("propose: (committed, but|the state machine waits)", "outcome_unknown"),
    ("(propose|replace_state): no space|propose: overloaded", "busy"),
    ("node: no space", "no_space"),
    ("node: no space for the state machine", "busy"),
    ("group: (over the log's budget|too large for the disk)", "busy no_space"),
    ("read: the leader speaks", "not_leader"),
    ("request$", REQUEST_CODES),
    ("sender: the peer", "timed_out"),
    ("sender$", "no_snapshot no_space"),
    ("snapshot/store/file: .* missing", "corrupt"),
    ("wal/scrub: |wal: (node|the log|the newest segment( is|'s)|a frame (before|that)|a sector)", "corrupt"),
    ("wal: (the header or size of an older|no space to skip)", "corrupt"),
    ("transport: (?!damaged|hangs|no hello)", "foreign"),
    (r"transport/router\.\w+_cluster", "foreign"),
    ("transport: damaged", "corrupt"),
    ("transport: hangs", "too_large"),
    (r"transport/wire\.(about|message|\w+_checksum)$", "corrupt"),
]
# The same kind of rule for literals that have no definition.
INDIRECT_LITERALS = [("first start: (node|waits)", "not_leader"), ("snapshot_now$", "cancelled timed_out"),
                     ("drive/loop: the node is closed", "stopped")]

STRING = r'"(?:[^"\\\n]|\\.)*"'
NOISE = re.compile(rf"({STRING})|//[^\n]*|/\*.*?\*/|(?<!\w)'(?:[^'\\\n]|\\.)+'", re.S)
ADJACENT = re.compile(rf"{STRING}(?:\s*{STRING})*")
PUNCTUATION = re.compile(rf"{STRING}|[(){{}},]")
CONSTANT = re.compile(rf"constexpr (?:const )?(?:char\*?|auto&) (\w+)(?:\[\])? =\s*({STRING});")
NAMED = re.compile(r"(?:raftkit::)?(?:detail::)?\b(\w+_errors\.\w+|\w+_where)\b(\.with\()?")
CODE = re.compile(r"(?<!u64\()(?<!u64>\()(?<![=!]= )errc::(\w+)")


def code_of(path):
    """The text of a header without comments, and with adjacent string literals joined."""
    text = NOISE.sub(lambda found: found[1] or "", path.read_text())
    return ADJACENT.sub(lambda found: '"' + "".join(each[1:-1] for each in re.findall(STRING, found[0])) + '"', text)


def argument_lists(text):
    """Yields (offset, name before the bracket, bracket, arguments) for each pair of () or {}."""
    open_lists = []
    for found in PUNCTUATION.finditer(text):
        if found[0] in "({":
            open_lists.append([found.start()])
        elif found[0] == "," and open_lists:
            open_lists[-1].append(found.start())
        elif found[0] in ")}" and open_lists:
            cuts = open_lists.pop() + [found.start()]
            body = text[cuts[0]:cuts[-1]]
            if ";" not in re.sub(STRING, "", body):  # Otherwise this is a block of statements.
                name = re.search(r"\w*$", text[max(0, cuts[0] - 40):cuts[0]])[0]
                yield cuts[0], name, body[0], [text[a + 1:b].strip() for a, b in zip(cuts, cuts[1:])]


def literals_in(text):
    return [each[1:-1].replace('\\"', '"') for each in re.findall(STRING, text)]


@dataclass(frozen=True)
class Definition:
    name: str  # such as "io_errors.open"
    where: str
    header: str
    array: str  # the character array that holds `where`, if there is one
    value_count: int  # the number of option values that its text shows


@functools.cache
def definitions():
    """Returns the members of the groups in base/detail/errors, in the order of their declarations."""
    found = []
    for path in sorted((HEADERS / "base/detail/errors").glob("*.hpp")):
        text = code_of(path)
        arrays = {name: literals_in(value)[0] for name, value in CONSTANT.findall(text)}
        for body, group in re.findall(r": error_group \{(.*?)^\} (\w+);", text, re.S | re.M):
            wheres = dict(arrays)
            for name, first, rest in re.findall(rf"(?:cause|message) (\w+)\{{\s*({STRING}|\w+)(.*?)\}};$", body,
                                                re.S | re.M):
                wheres[name] = wheres.get(first) or literals_in(first)[0]
                found.append(Definition(f"{group}.{name}", wheres[name], str(path.relative_to(HEADERS.parent)),
                                        first if first in arrays else "", rest.count("%")))
    return found


def is_where(literal, before):
    """Tells whether a literal that equals a defined `where` is one. `before` is the code that precedes it.

    A single word such as "apply" also has other uses, so it counts only in a statement that builds an error."""
    return not literal.isidentifier() or bool(re.search(r"(, 0,\s*|(errc::|unknown_outcome\(|where =)[^;]*)$", before))


@functools.cache
def library_code():
    """Returns the code of each header that can raise an error, by its path."""
    return {name: code_of(path) for path in sorted(HEADERS.rglob("*.hpp"))
            if not (name := str(path.relative_to(HEADERS))).startswith(("testing/", "base/"))}


def with_literals(text):
    """Replaces each name of a definition by its `where`."""
    wheres = {name: each.where for each in definitions() for name in (each.name, each.array)}

    def literal(found):
        if found[1] not in wheres:
            return found[0]
        return f'with(errc::invalid_option, "{wheres[found[1]]}", ' if found[2] else f'"{wheres[found[1]]}"'
    return NAMED.sub(literal, text)


def scan(text, constants):
    """Returns the pairs of one header."""
    def wheres_in(argument):
        if re.search(r"[({+]", re.sub(STRING, "", argument)):
            return []  # A nested call or error is visited by itself, and a `where` is never a sum.
        return literals_in(argument) + [constants[word] for word in re.findall(r"\w+", re.sub(STRING, "", argument))
                                        if word in constants]

    lists = list(argument_lists(text))
    pairs, helpers = set(), {}
    for offset, name, bracket, arguments in lists:
        at = next((k for k, each in enumerate(arguments) if CODE.search(each) and "{" not in each), None)
        if at is None:
            continue
        codes = CODE.findall(arguments[at])
        if name in ("unknown_outcome", "end_all", "fail_proposals"):
            codes = ["outcome_unknown"]  # The first argument is the cause.
        wheres = [where for each in arguments[at + 1:] for where in wheres_in(each)]
        pairs.update((code, where) for code in codes for where in wheres)
        if wheres or bracket != "{" or at != 0 or len(arguments) < 3:
            continue
        owners = re.findall(rf"(\w+)(?: = \[&?\])?\([^()]*const char\* {re.escape(arguments[2])}\b", text[:offset])
        if owners:
            helpers.setdefault(owners[-1], set()).update(codes)
    for _, name, bracket, arguments in lists:
        if bracket == "(" and name in helpers:
            pairs.update((code, where) for code in helpers[name] for each in arguments for where in wheres_in(each))
    return pairs


def find_errors():
    """Returns the sorted (code, where) pairs of the library."""
    texts = [with_literals(text) for text in library_code().values()]
    constants = {name: literals_in(value)[0] for text in texts for name, value in CONSTANT.findall(text)
                 if ": " in value}
    pairs = {pair for text in texts if "errc::" in text for pair in scan(text, constants)}
    defined = {each.where for each in definitions()}
    literals = {literal for text in texts for literal in literals_in(text)}
    problems = []
    for rules, candidates in ((INDIRECT, defined), (INDIRECT_LITERALS, literals)):
        for pattern, codes in rules:
            wheres = [each for each in candidates if re.match(pattern, each)]
            pairs.update((code, where) for code in codes.split() for where in wheres)
            if not wheres:
                problems.append(f"no `where` matches the pattern {pattern!r}")
    problems += [f'"{where}" is never raised, or its code must be added to INDIRECT'
                 for where in sorted(defined - {where for _, where in pairs})]
    if problems:
        raise ValueError("\n".join(problems))
    return sorted(pairs, key=lambda pair: (pair[1], pair[0]))
