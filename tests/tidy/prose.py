"""Finds English that a stranger reads twice: in comments, documents, and texts that users see.

The rule knows only what a pattern can know: openings that hide the subject, and words that have a
plainer one. It keeps such sentences from coming back. A person has to judge the others.
"""

import re

# Sentences that begin with a relative clause. A question may begin so.
_OPENINGS = re.compile(r"(?:What|Whatever|Who|Whoever|Whose|Whom|That which|Those who)\b")
_NOUN = r"(?= (?:the|a|an|its|his|their|this|that|one)\b)"
# Word -> the plain one.
_WORDS = {
    r"for ever": "permanently, or endlessly",
    r"anew": "again",
    r"(?:nothing|anything|all|none|nobody|everything|everyone) but(?: for)?" + _NOUN: "except",
    r"but for" + _NOUN: "except",
    r"(?:and )?be it": "if, or even if",
    r"no more(?! than\b| \w+s\b| room\b| memory\b| data\b| work\b)": "no longer",
    r"shall": "must, or will",
    r"whatever|whoever|whomever": "name the subject",
    r"none of (?:its|his|their|our|this|one's)(?: \w+'s)? business": "say why it has no effect",
    r"lest": "so that ... not",
    r"nought|naught": "zero, or nothing",
    r"thereof|therein|thereby|whereby|wherein|whereupon": "name the noun",
}
_ANY_WORD = re.compile(rf"\b(?:{'|'.join(_WORDS)})(?!\w)", re.IGNORECASE)

_CPP_TOKEN = re.compile(
    r"""(?P<comment>//[^\n]*|/\*.*?\*/)
      | R"(?P<tag>[^()\\\s]{0,16})\((?P<raw>.*?)\)(?P=tag)"
      | "(?P<text>(?:\\.|[^"\\\n])*)"
      | (?<![0-9a-zA-Z_])'(?:\\.|[^'\\\n])+'
    """,
    re.VERBOSE | re.DOTALL,
)
_SLASHES = (".cc", ".h", ".proto", ".go", ".java", ".js")
_HASHES = (".py", ".sh", ".bash", ".bazel", ".bzl", ".yaml")


def _blocks(path, text):
    """Yields (line number, text) of each run of prose: paragraphs, comments, and literals."""
    if path.endswith(".md"):
        yield from _paragraphs(text)
    elif path.endswith(_SLASHES):
        yield from _cpp_prose(text)
    elif path.endswith(_HASHES) or path in ("dev", "WORKSPACE"):
        yield from _joined(
            (number, match.group(1))
            for number, line in enumerate(text.split("\n"), 1)
            for match in [re.search(r"(?:^|\s)#(?!!)\s?(.*)", line)]
            if match
        )


def _paragraphs(text):
    lines, fenced = [], False
    for number, line in enumerate(text.split("\n"), 1):
        if line.lstrip().startswith("```"):
            fenced = not fenced
        elif not fenced and not re.match(r" {4,}\S|\t", line) and line.strip():
            # A list item, a heading and a cell of a table are paragraphs of their own.
            starts = re.match(r"\s*(?:[*+-]|\d+\.|#+|\|)\s", line)
            if starts and lines:
                yield from _joined(lines)
                lines = []
            lines.append((number, re.sub(r"^\s*(?:[*+-]|\d+\.|#+)\s+", "", line)))
            continue
        yield from _joined(lines)
        lines = []
    yield from _joined(lines)


def _cpp_prose(text):
    comments = []
    for match in _CPP_TOKEN.finditer(text):
        number = text.count("\n", 0, match.start()) + 1
        if match.group("comment"):
            for offset, line in enumerate(match.group("comment").split("\n")):
                comments.append((number + offset, re.sub(r"^\s*(?:/[/*]+|\*/?)\s?", "", line)))
        else:
            literal = match.group("raw") or match.group("text") or ""
            if literal.count(" ") > 1:
                yield number, literal.replace("\\n", "\n").replace('\\"', '"')
    yield from _joined(comments)


def _joined(lines):
    """Joins lines that follow one another; an empty one ends a paragraph."""
    first, last, words = 0, -1, []
    for number, line in lines:
        if words and (number != last + 1 or not line.strip()):
            yield first, "\n".join(words)
            words = []
        if line.strip():
            first = first if words else number
            words.append(line)
            last = number
    if words:
        yield first, "\n".join(words)


def _sentences(block):
    """Yields (offset, sentence) for each sentence, with its end."""
    start = 0
    for match in re.finditer(r"[.!?:;](?=\s|$|\*\*)|\|", block):
        yield start, block[start : match.end()]
        start = match.end()
    yield start, block[start:]


def _plain(words):
    """The plain word for what _ANY_WORD has found."""
    for pattern, plain in _WORDS.items():
        if re.match(re.sub(r"\(\?[=!].*", "", pattern), words, re.IGNORECASE):
            return plain
    return "a plain word"


def findings(path, text):
    """Yields (line number, message) for each place that has to be read twice."""
    for number, block in _blocks(path, text):
        # Code in backticks is not prose.
        prose = re.sub(r"`[^`]*`", lambda m: re.sub(r"[^\n]", "x", m.group(0)), block)
        for start, sentence in _sentences(prose):
            first = start + len(sentence) - len(sentence.lstrip(" \n*(\"“-"))
            opening = _OPENINGS.match(prose, first)
            if opening and not sentence.rstrip().endswith("?"):
                line = number + prose.count("\n", 0, first)
                yield line, f"“{opening.group(0)} …” hides the subject: name it first"
        for match in _ANY_WORD.finditer(prose.replace("\n", " ")):
            line = number + prose.count("\n", 0, match.start())
            yield line, f"“{match.group(0)}”: {_plain(match.group(0))}"
