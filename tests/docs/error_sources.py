"""Finds every (code, where) pair that the library's headers can put into an `error`.

Three forms are recognized without help:

    {errc::busy, 0, "literal"}     also with a named constant, or with a conditional in either place
    refuse(errc::busy, "literal")  any call that takes a code and then a literal
    invalid("literal")             a function or lambda of the same file that passes its parameter on as `where`

INDIRECT lists the rest. `find_errors` raises an exception if a header builds an error in a way that none of these
rules explains, so a new form cannot go unnoticed. The simulator (`testing/`) is not scanned.
"""

import re

from pages import ROOT

HEADERS = ROOT / "include/raftkit"

FILE_CODES = "io not_found no_space"
REQUEST_CODES = "cancelled timed_out stopped"

# (header, pattern, codes): each literal of the header that starts with the pattern is a `where` of these codes.
INDIRECT = [
    ("adapters/s3_client.hpp", r"s3_client\.", "io"),
    ("adapters/sodium_cipher.hpp", "key_file: ", "unauthentic"),
    ("adapters/tls_stream.hpp", "transport: ", "foreign"),
    ("core/impl/configuration.hpp", "configuration: ", "invalid_option"),
    ("core/recovered.hpp", r"\w+ ", "corrupt"),
    ("io/files.hpp", r"io/files\.", FILE_CODES),
    ("io/poller.hpp", r"io/poller\.(add|change)", "io not_found"),
    ("io/detail/private_file.hpp", r"io/files\.", FILE_CODES),
    ("io/socket.hpp", r"io/socket\.[a-z_]+$", "io"),
    ("node/driver/keyed.hpp", "propose$", "busy not_leader not_member not_started invalid_option reply_lost"),
    ("node/driver/requests.hpp", "request$", REQUEST_CODES),
    ("node/impl/first_start.hpp", "first start: (node|waits)", "not_leader"),
    ("node/detail/requests/keyed_requests.hpp", "request$", REQUEST_CODES),
    ("node/detail/leader/member_replacement.hpp", "request$", REQUEST_CODES),
    ("node/detail/leader/member_replacement.hpp", "replace_member: begun", "outcome_unknown"),
    ("node/pending.hpp", "propose($|: applied)", "outcome_unknown"),
    ("node/requests.hpp", "request$", REQUEST_CODES),
    ("node/requests.hpp", "change_members: committed", "outcome_unknown"),
    ("node/detail/snapshots/install.hpp", "sender: ", "timed_out"),
    ("node/detail/snapshots/install.hpp", "sender$", "no_snapshot no_space"),
    ("node/startup/recovered.hpp", "the |beyond repair", "corrupt"),
    ("node/detail/startup/repair.hpp", "beyond repair", "corrupt"),
    ("snapshot/coordinator.hpp", "snapshot_now$", "cancelled timed_out"),
    ("snapshot/store/file/reference.hpp", "snapshot/store/file: .* missing", "corrupt"),
    ("storage/wal/impl/scrub.hpp", "wal/scrub: ", "corrupt"),
    ("storage/wal/recover.hpp", "wal: (node|the log|the newest|a frame)", "corrupt"),
    ("transport/tcp/greet.hpp", "transport: (of another|another|runs)", "foreign"),
    ("transport/detail/tcp/reasons.hpp", "transport: (?!damaged|hangs)", "foreign"),
    ("transport/detail/tcp/reasons.hpp", "transport: damaged", "corrupt"),
    ("transport/detail/tcp/reasons.hpp", "transport: hangs", "too_large"),
    ("transport/wire/notes.hpp", r"transport/wire\.\w+$", "corrupt"),
]

# These headers only copy a `where` that another header, or a third-party library, has made.
FORWARDING = {"adapters/zstd_codec.hpp", "node/detail/startup/damage_verdicts.hpp", "node/recover_offline.hpp",
              "node/detail/snapshots/install.hpp", "snapshot/manifest.hpp"}

STRING = r'"(?:[^"\\\n]|\\.)*"'
NOISE = re.compile(rf"({STRING})|//[^\n]*|/\*.*?\*/|(?<!\w)'(?:[^'\\\n]|\\.)+'", re.S)
ADJACENT = re.compile(rf"{STRING}(?:\s*{STRING})*")
PUNCTUATION = re.compile(rf"{STRING}|[(){{}},]")
CONSTANT = re.compile(rf"constexpr (?:const )?char\*? (\w+)(?:\[\])? =\s*({STRING});")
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


def scan(text, constants):
    """Returns the pairs of one header, and the constructions whose code or `where` is a variable."""
    def wheres_in(argument):
        if re.search(r"[({+]", re.sub(STRING, "", argument)):
            return []  # A nested call or error is visited by itself, and a `where` is never a sum.
        return literals_in(argument) + [constants[word] for word in re.findall(r"\w+", re.sub(STRING, "", argument))
                                        if word in constants]

    lists = list(argument_lists(text))
    pairs, helpers, unexplained = set(), {}, []
    for offset, name, bracket, arguments in lists:
        at = next((k for k, each in enumerate(arguments) if CODE.search(each) and "{" not in each), None)
        if at is None:
            if bracket == "{" and len(arguments) in (3, 4) and (name == "error" or not name and arguments[1] == "0"):
                if name == "error" or '"' in arguments[2]:
                    unexplained.append(arguments)
            continue
        codes = CODE.findall(arguments[at])
        if name in ("unknown_outcome", "end_all"):
            codes = ["outcome_unknown"]  # The first argument is the cause.
        wheres = [where for each in arguments[at + 1:] for where in wheres_in(each)]
        pairs.update((code, where) for code in codes for where in wheres)
        if wheres or bracket != "{" or at != 0 or len(arguments) < 3:
            continue
        owners = re.findall(rf"(\w+)(?: = \[&?\])?\([^()]*const char\* {re.escape(arguments[2])}\b", text[:offset])
        if owners:
            helpers.setdefault(owners[-1], set()).update(codes)
        else:
            unexplained.append(arguments)
    for _, name, bracket, arguments in lists:
        if bracket == "(" and name in helpers:
            pairs.update((code, where) for code in helpers[name] for each in arguments for where in wheres_in(each))
    return pairs, unexplained


def find_errors():
    """Returns the sorted (code, where) pairs of the library."""
    paths = {str(path.relative_to(HEADERS)): path for path in HEADERS.rglob("*.hpp")}
    listed = {header for header, _, _ in INDIRECT}
    texts = {name: code_of(path) for name, path in paths.items()
             if not name.startswith(("testing/", "base/")) and (name in listed or "err" in path.read_text())}
    constants = {name: literals_in(value)[0] for text in texts.values() for name, value in CONSTANT.findall(text)
                 if ": " in value}
    pairs, problems = set(), []
    for name, text in texts.items():
        found, unexplained = scan(text, constants)
        pairs |= found
        if name not in listed and name not in FORWARDING:
            problems += [f"{name}: add {{{', '.join(each)}}} to INDIRECT or FORWARDING" for each in unexplained]
    for name, pattern, codes in INDIRECT:
        wheres = [each for each in literals_in(texts.get(name, "")) if re.match(pattern, each)]
        pairs.update((code, where) for code in codes.split() for where in wheres)
        if not wheres:
            problems.append(f"{name}: no literal matches the pattern {pattern!r} of INDIRECT")
    if problems:
        raise ValueError("\n".join(problems))
    return sorted(pairs, key=lambda pair: (pair[1], pair[0]))
