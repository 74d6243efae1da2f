"""The house rules that a machine can check: functions from a Source to (line, message) pairs."""

import os
import re

import cpp_text

LINE_COLUMNS_MAX = 100
FILE_LINES_MAX = 600
FUNCTION_LINES_MAX = 70
FILE_BYTES_MAX = 256 * 1024

# What the parts of the frontend and of the transport may see beside themselves.
_RPC = [
    "base/", "service/raft/", "service/shard/api/", "service/controller/api/",
    "base/access/", "service/rpc/", "quorum/v1/",
]
_RUNTIME = _RPC + ["service/transport/runtime/"]

# Layer -> prefixes of the includes of ours that it may see (docs/internals/architecture.md,
# "Layers").
LAYERS = {
    "base/grpc_version/": ["base/"],
    "base/http/": ["base/"],
    "base/json/": ["base/"],
    "base/access/": ["base/", "base/access/"],
    "base/": ["base/"],
    "service/lead/": ["base/", "service/lead/"],
    "service/raft/": ["base/", "service/raft/"],
    "storage/api/": ["base/", "storage/api/"],
    "storage/layout/": ["base/", "storage/api/", "storage/layout/", "quorum/storage/"],
    "storage/images/": ["base/", "storage/api/", "storage/layout/", "storage/images/"],
    "storage/directory/": [
        "base/", "storage/api/", "storage/layout/", "storage/images/", "storage/directory/",
    ],
    "storage/rocksdb/": [
        "base/", "storage/api/", "storage/layout/", "storage/directory/",
        "storage/images/", "storage/rocksdb/",
    ],
    "service/shard/": ["base/", "service/raft/", "storage/api/", "service/shard/"],
    "service/controller/": [
        "base/", "service/raft/", "service/shard/api/", "service/controller/", "quorum/",
        "base/access/",
    ],
    "service/rpc/": _RPC,
    "service/frontend/": _RPC + ["service/frontend/", "service/lead/"],
    "service/transport/runtime/": _RUNTIME,
    "service/transport/authorizer/": _RUNTIME + ["service/transport/authorizer/"],
    "service/transport/peers/": _RUNTIME + ["service/transport/peers/"],
    "service/transport/listener/": _RUNTIME + ["service/transport/listener/"],
    "service/server/": ["base/", "base/access/", "service/", "storage/", "quorum/"],
    "client/": ["base/", "base/access/", "client/", "quorum/v1/"],
}

# Inside a layer, a folder may use only the folders before it. The layer's own folder comes last.
FOLDERS = {
    "service/rpc/": ["", "dispatch"],
    "service/shard/": ["shared", "api", "state", "peers", "calls", "snapshots", ""],
    "service/controller/": ["api", "catalog", "follower", "local", "leader", ""],
    "service/frontend/": [
        "routing", "write", "read", "keys/table", "keys/watch", "keys/write", "keys", "lead",
        "consume", "admin", "",
    ],
    "service/server/": ["process", "health", "founding", "node", "cli", ""],
}

# Each folder of the C++ library, with the other folders that it may include. All see the API.
CLIENT_FOLDERS = {
    "calls": [], "append": ["calls"], "read": ["calls"], "keys": ["calls"], "admin": ["calls"],
    "lead": ["calls", "read", "keys"], "consume": ["calls", "read", "lead"],
}

# The parts of the shard never use one another, so that none of them is entered again in the middle
# of its own work (service/shard/state/steps.h). Each is listed with its further sources.
SHARD_PARTS = {
    "appends": ["grants"], "cleaner": [], "downloads": [],
    "fetches": ["loose_fetches", "session_fetches"],
    "log_keeper": [], "peer_answers": [], "peer_links": [], "proofs": [], "reads": [],
    "refills": [], "scrubber": [], "snapshot_pieces": [], "start_calls": [], "trimmer": [],
    "suspicions": [], "voter_plans": [], "witnesses": [],
}
_OURS = re.compile(r"^(base|service|storage|client|tests|quorum|proto)/")

# Library -> layers that may include it. tests/ may include all of them.
LIBRARIES = {
    re.compile(r"^(grpcpp|grpc|grpc\+\+)/"): [
        "base/grpc_version/", "service/rpc/", "service/frontend/", "service/transport/",
        "service/server/", "client/",
    ],
    re.compile(r"^google/(protobuf|rpc)/|\.pb\.h$"): [
        "base/grpc_version/",
        "storage/layout/", "service/controller/",
        "service/rpc/", "service/frontend/", "service/transport/", "service/server/", "client/",
    ],
    re.compile(r"^rocksdb/"): ["storage/rocksdb/"],
    re.compile(r"^(prometheus/|microhttpd)"): ["service/server/"],
    re.compile(r"^(CLI/|nlohmann/)"): [
        "base/http/", "base/json/", "base/access/",
        "service/transport/authorizer/", "service/server/", "client/",
    ],
    re.compile(r"^gflags/"): ["service/server/", "client/"],
}

# Rule -> (pattern, what to use instead).
BANNED = {
    "clock": (
        r"\b\w*[cC]lock::now\b|\babsl::Now\s*\(|\bgettimeofday\s*\(|\bclock_gettime\s*\("
        r"|(?<![\w.>:])time\s*\(\s*(?:NULL|nullptr|0|&\w+)\s*\)",
        "take the time from the Clock seam",
    ),
    "chance": (
        r"\b(?:random_device|mt19937(?:_64)?|default_random_engine|minstd_rand0?|BitGen)\b"
        r"|(?<![\w.>])s?rand(?:om)?\s*\(|\bget(?:random|entropy)\s*\(|\bstd::shuffle\b"
        r"|\bstd::uniform_\w+_distribution\b",
        "draw from a Prng that was passed down",
    ),
    "sleep": (
        r"\bsleep_(?:for|until)\b|(?<![\w.>])(?:u|nano)?sleep\s*\(|\bSleepFor\s*\(",
        "wait for a condition, or set a timer",
    ),
    "thread": (
        r"\bstd::(?:j?thread(?!::id)|async)\b|\bpthread_create\b",
        "post to a shard; threads are made in few, listed files",
    ),
    "lock": (
        r"\bstd::(?:(?:shared_|recursive_|timed_)?mutex|condition_variable(?:_any)?|lock_guard"
        r"|unique_lock|scoped_lock|shared_lock)\b|\babsl::\w*Mutex(?:Lock\w*)?\b",
        "use the annotated wrapper base/mutex.h",
    ),
    "assert": (r"(?<![\w.>])assert\s*\(|#\s*include\s*<cassert>", "use CHECK, which is always on"),
    "exception": (
        r"(?<!\w)throw\b(?!\s*\()|\bthrow\s*\(|(?<!\w)try\s*\{|\bcatch\s*\(|\bstd::sto[a-z]+\s*\(",
        "errors are values; parse numbers with absl::SimpleAtoi",
    ),
    "using_namespace": (r"\busing\s+namespace\b", "name what you use"),
}
_BANNED = {rule: re.compile(pattern) for rule, (pattern, _) in BANNED.items()}

_HASH_MAP = re.compile(
    r"\b(?:std::unordered_(?:map|set)|absl::(?:flat|node)_hash_(?:map|set))\s*<"
)
_LEFTOVER = re.compile(r"\b(TODO|FIXME|XXX|HACK)\b(?!\(#\d+\))")
_ORDERED = (
    "service/lead/", "service/raft/", "service/shard/", "service/controller/", "storage/",
    "service/frontend/", "tests/sim/",
)


class Source:
    """One file of the tree: path relative to the root, text, and the views that rules share."""

    def __init__(self, path, text, sibling_text=""):
        self.path = path
        self.text = text
        self.lines = text.split("\n")
        self.is_cpp = path.endswith((".h", ".cc"))
        self.code = cpp_text.strip(text) if self.is_cpp else ""
        self.code_lines = self.code.split("\n")
        # The header of the same name, where the members of a class are declared.
        self.sibling_code = cpp_text.strip(sibling_text)

    def below(self, *prefixes):
        return self.path.startswith(prefixes)


def _is_written(source):
    """Whether people wrote this code."""
    if source.path.endswith(".pb.go"):
        return False
    endings = (".go", ".java", ".js", ".py", ".rs", ".sh", ".ts")
    return source.is_cpp or source.path.endswith(endings) or source.path == "dev"


def line_length(source):
    if not _is_written(source):
        return
    for number, line in enumerate(source.lines, 1):
        if len(line) > LINE_COLUMNS_MAX and "://" not in line and "#include" not in line:
            yield number, f"{len(line)} columns; the limit is {LINE_COLUMNS_MAX}"


def file_length(source):
    if _is_written(source):
        count = len(source.lines) - 1
        if count > FILE_LINES_MAX:
            yield count, f"{count} lines; the limit is {FILE_LINES_MAX}: split it by idea"


def file_size(source):
    size = len(source.text.encode("utf-8", "replace"))
    # The generator makes one file of each schema.
    if size > FILE_BYTES_MAX and not source.path.endswith(".pb.go"):
        yield 1, f"{size} bytes; the limit is {FILE_BYTES_MAX}"


def function_length(source):
    for first, last, head in cpp_text.functions(source.code):
        count = last - first + 1
        if count > FUNCTION_LINES_MAX:
            yield first, f"{count} lines in {head[:60]}; the limit is {FUNCTION_LINES_MAX}"


def leftover(source):
    # Compressed bytes may spell anything.
    if source.path.endswith((".gz", ".png", ".xz")):
        return
    for number, line in enumerate(source.lines, 1):
        match = _LEFTOVER.search(line)
        if match:
            yield number, f"{match.group(1)} without an issue: write {match.group(1)}(#12)"


def pragma_once(source):
    if not source.path.endswith(".h"):
        return
    directives = [line.strip() for line in source.code_lines if line.strip().startswith("#")]
    if not directives or directives[0] != "#pragma once":
        yield 1, "the first directive of a header is #pragma once"


def layer_includes(source):
    layer = next((prefix for prefix in LAYERS if source.below(prefix)), None)
    if layer is None or not source.is_cpp:
        return
    for number, path in cpp_text.includes(source.text):
        if _OURS.match(path):
            # The ACLs lie inside the base, but a layer must name them.
            is_hidden = path.startswith("base/access/") and "base/access/" not in LAYERS[layer]
            if is_hidden or not path.startswith(tuple(LAYERS[layer])):
                yield number, f"{layer[:-1]} may not see {path}"
            continue
        for library, layers in LIBRARIES.items():
            if library.search(path) and not layer.startswith(tuple(layers)):
                yield number, f"{layer[:-1]} may not see the library behind {path}"


def folder_order(source):
    layer = next((prefix for prefix in FOLDERS if source.below(prefix)), None)
    if layer is None or not source.is_cpp:
        return
    order = FOLDERS[layer]
    own = os.path.dirname(source.path[len(layer):])
    if own not in order:
        yield 1, f"the folder {own} has no place in the order of {layer[:-1]}"
        return
    later = order[order.index(own) + 1:]
    for number, path in cpp_text.includes(source.text):
        if path.startswith(layer) and os.path.dirname(path[len(layer):]) in later:
            yield number, f"{layer}{own} comes before {path}, so it may not use it"


def client_folders(source):
    """The folder client holds only API headers, and the library's folders include downwards."""
    folder = os.path.dirname(source.path)
    if folder == "client" and source.path.endswith(".cc"):
        yield 1, "the library's sources belong into a folder of client/cpp"
    if not source.below("client/cpp/") or not source.is_cpp:
        return
    own = folder[len("client/cpp/"):]
    if own not in CLIENT_FOLDERS:
        yield 1, f"the folder {own} has no place in client/cpp"
        return
    allowed = tuple(f"client/cpp/{name}/" for name in [own] + CLIENT_FOLDERS[own])
    for number, path in cpp_text.includes(source.text):
        if path.startswith("client/cpp/") and not path.startswith(allowed):
            yield number, f"{folder} may not use {path}"


def shard_parts(source):
    stem = os.path.splitext(os.path.basename(source.path))[0]
    if not source.below("service/shard/") or stem == "router":
        return
    for number, path in cpp_text.includes(source.text):
        part = os.path.splitext(os.path.basename(path))[0]
        is_foreign = part in SHARD_PARTS and stem not in [part] + SHARD_PARTS[part]
        if path.startswith("service/shard/") and is_foreign:
            yield number, f"{part} is a part of the shard, and only the router knows the parts"


def lock_free(source):
    if not source.below("service/lead/", "service/raft/", "service/shard/"):
        return
    if source.below("service/shard/shared/"):
        return
    for number, line in enumerate(source.code_lines, 1):
        if re.search(r"\b\w*[mM]utex\w*\b|\bcondition_variable\b|\w*_lock\b", line):
            yield number, "no locks here: a partition is touched by one thread for life"
    for number, path in cpp_text.includes(source.text):
        if path in ("mutex", "base/mutex.h", "condition_variable", "shared_mutex"):
            yield number, f"no locks here, so no {path}"


def pure_core(source):
    """Logging, threads and streams have no place in the layers that the simulator replays."""
    if not source.below("service/lead/", "service/raft/", "storage/api/"):
        return
    for number, path in cpp_text.includes(source.text):
        if path in ("glog/logging.h", "thread", "iostream", "fstream", "future"):
            yield number, f"<{path}> does not belong into pure code"


_REAL_WORLD = re.compile(
    r"^(thread|future|unistd\.h|sys/|netinet/|grpc/|base/(system_clock\.h|net/)"
    r"|grpcpp/(?!support/|impl/codegen/proto_utils\.h))|\.grpc\.pb\.h$"
)


def simulated_frontend(source):
    """The simulator runs the frontend, so it has no socket, thread or real clock of its own."""
    if not source.below("service/frontend/"):
        return
    for number, path in cpp_text.includes(source.text):
        if _REAL_WORLD.search(path):
            yield number, f"{path}: take time, threads and connections from ClientParts"


def switch_default(source):
    if not source.below("service/lead/", "service/raft/", "service/shard/"):
        return
    if source.below("service/shard/shared/"):
        return
    for number, line in enumerate(source.code_lines, 1):
        if re.match(r"\s*default\s*:", line):
            yield number, "name each case: a default hides the next enumerator from -Wswitch"


def choice_statement(source):
    """`a ? F() : G();` hides a branch in what looks like a value."""
    if not source.is_cpp:
        return
    for number, text in cpp_text.statements(source.code):
        condition, mark, _ = text.partition("?")
        # A bracket or a comma that is left belongs to an expression around a lambda.
        if mark and not re.search(r"\b(co_)?return\b|(?<![=!<>])=(?!=)|[(),]", condition):
            yield number, "the value of ?: is not used: write if and else"


def hash_order(source):
    """Iterating over a hash map lets the order of its buckets reach an effect."""
    if not source.is_cpp or not source.below(*_ORDERED):
        return
    names = _hash_map_names(source.code) | _hash_map_names(source.sibling_code)
    for number, line in enumerate(source.code_lines, 1):
        match = re.search(r"\bfor\s*\([^;]*:\s*(?:this->)?(\w+)\s*\)", line)
        if match and match.group(1) in names:
            yield number, f"iterates over the hash map {match.group(1)}; keep an ordered index"


def _hash_map_names(code):
    names = set()
    for match in _HASH_MAP.finditer(code):
        depth, position = 1, match.end()
        while depth and position < len(code):
            depth += {"<": 1, ">": -1}.get(code[position], 0)
            position += 1
        name = re.match(r"[&\s]*(\w+)", code[position:])
        if name:
            names.add(name.group(1))
    return names


def _banned_rule(rule):
    def check(source):
        for number, line in enumerate(source.code_lines, 1):
            match = _BANNED[rule].search(line)
            if match:
                yield number, f"{match.group(0).strip()}: {BANNED[rule][1]}"

    return check


RULES = {
    "line_length": line_length,
    "file_length": file_length,
    "file_size": file_size,
    "function_length": function_length,
    "leftover": leftover,
    "pragma_once": pragma_once,
    "layer_includes": layer_includes,
    "folder_order": folder_order,
    "client_folders": client_folders,
    "shard_parts": shard_parts,
    "lock_free": lock_free,
    "pure_core": pure_core,
    "simulated_frontend": simulated_frontend,
    "switch_default": switch_default,
    "choice_statement": choice_statement,
    "hash_order": hash_order,
    **{rule: _banned_rule(rule) for rule in BANNED},
}
