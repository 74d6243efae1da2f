"""The commands that messages suggest. Each is safe to paste into a shell, also late or twice."""

import re

# No such name needs quotes.
_TOPIC_NAME = re.compile(r"(?!\.\.?$)[A-Za-z0-9._-]{1,249}")


def suggest(arguments: str, *topics: str, lead_in: str = "") -> str:
    """Returns the end of a message, or "" unless all topics in the arguments have valid names."""
    if not all(map(_TOPIC_NAME.fullmatch, topics)):
        return ""
    return f"; {lead_in}run: quorumctl {arguments}"
