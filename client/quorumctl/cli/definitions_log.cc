// The verbs of the log: append, tail, read, table, offsets.

#include <limits>

#include "client/quorumctl/cli/arguments.h"
#include "client/quorumctl/cli/definitions.h"
#include "client/quorumctl/cli/help.h"

namespace quorum::client::quorumctl {
namespace {

CLI::Validator ChecksSeparator() {
  return CLI::Validator(
      [](std::string& text) { return text.empty() ? "a separator must not be empty" : ""; }, "");
}

CLI::Validator ChecksHeader() {
  return CLI::Validator(
      [](std::string& text) {
        const size_t equals = text.find('=');
        return equals == 0 || equals == std::string::npos ? "a header is NAME=VALUE" : "";
      },
      "");
}

// Why the keys do not suffice for the command; empty if they do.
std::string FaultOfKeys(const Append& command) {
  const LineFormat& lines = command.lines;
  if (command.key.has_value() || !lines.key_separator.empty() || lines.json) return "";
  if (lines.null_marker.has_value()) return "a tombstone needs a key; add --key-separator or --key";
  if (!command.by_key) return "";
  return "records without a key need TOPIC:PARTITION, such as orders:0; with --key, "
         "--key-separator or --input=json, the keys choose the partitions of a TOPIC";
}

MadeCommand MakeAppend(const Words& words, const CLI::App& verb) {
  Append command;
  const Target target = *ParseTarget(words.target);
  command.partition = {target.topic, target.partition.value_or(0)};
  command.by_key = !target.partition.has_value();
  if (verb.count("--value-file") > 0) command.value_file = words.path;
  command.values = words.values;
  command.tombstone = words.tombstone;
  command.batch = words.batch;
  command.producer = words.producer;
  command.verbose = words.verbose;
  command.summary = words.summary;
  // A key can be empty, so the option's presence counts, not its value.
  if (verb.count("--key") > 0) command.key = words.key;
  for (const std::string& header : words.headers) {
    const size_t equals = header.find('=');
    command.headers.emplace_back(header.substr(0, equals), header.substr(equals + 1));
  }
  command.create = verb.count("--create") > 0;
  command.lines.json = words.input == "json";
  command.lines.key_separator = SeparatorOf(words.key_separator);
  command.lines.keep_bytes = verb.count("--keep-bytes") > 0;
  if (verb.count("--null-marker") + verb.count("--empty-as-tombstone") > 0) {
    if (command.lines.json) return "with --input=json, a record without a value is a tombstone";
    command.lines.null_marker = words.null_marker;
  }
  const bool reads_lines = command.reads_lines();
  if (verb.count("--expected-offset") > 0) {
    if (reads_lines) return "--expected-offset needs records on the command line";
    command.expected_offset = Offset(words.expected_offset);
  }
  const bool shapes_lines = command.lines.json || !command.lines.key_separator.empty() ||
                            command.lines.null_marker.has_value();
  if (!reads_lines && shapes_lines) {
    return "--input, --key-separator, --null-marker and -Z say how to read lines from standard "
           "input; leave out the records";
  }
  if (command.lines.json && (command.key.has_value() || !command.headers.empty() ||
                             !command.lines.key_separator.empty())) {
    return "with --input=json, keys and headers come from the input; leave out their options";
  }
  if (command.key.has_value() && !command.lines.key_separator.empty()) {
    return "--key gives all records the same key, --key-separator one per line: use only one of "
           "them";
  }
  if (std::string fault = FaultOfKeys(command); !fault.empty()) return fault;
  return command;
}

// The options that `tail` and `read` share.
MadeCommand MakeReading(const Words& words) {
  Tail command;
  command.target = *ParseTarget(words.target);
  command.from = *ParseStart(words.from);
  if (!words.since.empty()) command.from = TailFromTime{*ParseSince(words.since)};
  command.linearizable = words.linearizable;
  command.stale_ok = words.stale_ok;
  command.min_offset = Given(Offset(words.min_offset));
  command.topic_id = Given(words.topic_id);
  command.last_epoch = Given(Epoch(words.last_epoch));
  if (command.last_epoch.has_value() && !std::holds_alternative<Offset>(command.from)) {
    return "--last-epoch belongs to an offset; name it with --from";
  }
  command.max_records = Given(words.max_records);
  command.until_end = words.until_end;
  command.print_epoch = words.print_epoch;
  command.print_headers = words.print_headers;
  command.key_separator = SeparatorOf(words.key_separator);
  if (!command.key_separator.empty() && words.output != "raw") {
    return "--key-separator is only for -o raw; the other formats always show keys";
  }
  return command;
}

MadeCommand MakeTail(const Words& words, const CLI::App& verb) {
  if (!ParseTarget(words.target)->partition.has_value() &&
      verb.count("--min-offset") + verb.count("--last-epoch") > 0) {
    return "--min-offset and --last-epoch belong to one partition; name it, such as orders:0";
  }
  MadeCommand shared = MakeReading(words);
  if (std::holds_alternative<std::string>(shared)) return shared;
  Tail command = std::get<Tail>(std::get<Command>(shared));
  if (verb.count("--last") > 0) command.last = words.last;
  if (words.until.empty()) return command;
  command.until_ms = *ParseSince(words.until);
  const auto* since = std::get_if<TailFromTime>(&command.from);
  if (since != nullptr && since->timestamp_ms > *command.until_ms) {
    return "--until lies before --since; an age counts back from now, as in --since=1h --until=10m";
  }
  return command;
}

MadeCommand MakeRead(const Words& words, const CLI::App& verb) {
  if (std::holds_alternative<TailFromLatest>(*ParseStart(words.from))) {
    return "read does not wait for new records; use tail --from=latest";
  }
  const MadeCommand shared = MakeReading(words);
  if (std::holds_alternative<std::string>(shared)) return shared;
  ReadRange command{std::get<Tail>(std::get<Command>(shared)), std::nullopt};
  if (verb.count("--before") > 0) command.before = Offset(words.before);
  return command;
}

MadeCommand MakeTable(const Words& words, const CLI::App& verb) {
  ShowTable command{*PartitionName::Parse(words.target), std::nullopt, words.follow};
  if (verb.count("--key") > 0) command.key = words.key;
  command.stale_ok = words.stale_ok;
  if (command.watch && words.output == "raw")
    return "-o raw cannot show a deletion; use --watch with -o json";
  return command;
}

}  // namespace

void Definitions::DefineAppend() {
  CLI::App* append = AddVerb(&app_, "append", kAppendHelp, MakeAppend);
  AddTarget(append)->required()->description(
      "A partition, such as orders:0, or a topic, whose partitions the keys choose");
  CLI::Option* values =
      append->add_option("VALUE,--value", words_.values,
                         "Records, appended as one batch; default: read standard input");
  CLI::Option* key = append->add_option("--key", words_.key, "The key of each record");
  append->add_flag("--tombstone", words_.tombstone, "One record with --key and without a value")
      ->needs(key)
      ->excludes(values);
  append
      ->add_option("--value-file", words_.path,
                   "One record whose value is this file, of at most 8 MiB; - is standard input")
      ->excludes(values)
      ->excludes("--tombstone");
  append
      ->add_option("-H,--header", words_.headers,
                   "A header NAME=VALUE for each record; may be repeated")
      ->allow_extra_args(false)
      ->check(ChecksHeader());
  append
      ->add_option("--producer", words_.producer,
                   "Append under this name; earlier producers of the name are refused")
      ->check(CLI::Validator(
          [](std::string& name) {
            return name.empty() || name.size() > 255 ? "a name has 1 to 255 bytes" : "";
          },
          ""));
  append
      ->add_option("--expected-offset", words_.expected_offset,
                   "Append only if no record is at or above this offset; not with standard input")
      ->check(InRange(int64_t{0}, kOffsetLimit.value()));
  AddLineOptions(append);
  append->add_option("--batch", words_.batch, "The largest number of input lines in one batch")
      ->check(InRange(1, 10000))
      ->capture_default_str();
  append->add_flag("-v,--verbose", words_.verbose,
                   "Print the offsets of each batch, not only a summary");
  append->add_flag("--summary", words_.summary, "With -o json, print only a summary too")
      ->envname("QUORUM_APPEND_SUMMARY");
}

void Definitions::AddLineOptions(CLI::App* append) {
  append
      ->add_option(
          "--input", words_.input,
          "Format of standard input: each line is a value, or a record as tail -o json prints it")
      ->check(CLI::IsMember({"lines", "json"}))
      ->capture_default_str();
  append
      ->add_option("-K,--key-separator", words_.key_separator,
                   "The separator of key and value in each line of standard input; \\t is a tab")
      ->check(ChecksSeparator());
  CLI::Option* marker = append->add_option("--null-marker", words_.null_marker,
                                           "A line with this value is a tombstone");
  append->add_flag("-Z,--empty-as-tombstone", "A line with an empty value is a tombstone")
      ->excludes(marker);
  append->add_flag("--keep-bytes",
                   "Keep carriage returns and byte order marks, and take lines of any encoding");
  append->add_flag("--create", "Create the topic with default settings if it does not exist");
}

void Definitions::DefineReading() {
  CLI::App* tail = AddVerb(&app_, "tail", kTailHelp, MakeTail);
  AddTarget(tail)->required();
  tail->add_option("--from", words_.from, "earliest, latest or an offset")
      ->check(Checks(ParseStart, "earliest, latest or an offset"))
      ->capture_default_str();
  tail->add_option("--max", words_.max_records, "End after this many records")
      ->check(InRange(int64_t{1}, std::numeric_limits<int64_t>::max()));
  CLI::Option* end = tail->add_flag("--until-end", words_.until_end,
                                    "End after the records that are committed now");
  tail->add_flag("--follow", words_.follow, "Wait for new records (default)")->excludes(end);
  AddSince(tail, "Start at this time, or so long ago: 2026-01-31, 2026-01-31T12:00Z, 7d")
      ->excludes("--from");
  tail->add_option("--last", words_.last, "Start with the last so many records of each partition")
      ->check(InRange(int64_t{0}, std::numeric_limits<int64_t>::max()))
      ->excludes("--from", "--since");
  tail->add_option("--until", words_.until, "End at this time, or so long ago")
      ->check(ChecksTime());
  AddReadingOptions(tail);
  tail->add_flag("--stale-ok", words_.stale_ok, "Stay at a node that may lack new records");

  CLI::App* read = AddVerb(&app_, "read", kReadHelp, MakeRead);
  AddPartition(read);
  read->add_option("--from", words_.from, "earliest or an offset")
      ->check(Checks(ParseStart, "earliest or an offset"))
      ->capture_default_str();
  read->add_option("--before", words_.before, "End before this offset")
      ->check(InRange(int64_t{0}, kOffsetLimit.value() - 1));
  read->add_option("--max", words_.max_records, "End after this many records")
      ->check(InRange(int64_t{1}, std::numeric_limits<int64_t>::max()));
  AddReadingOptions(read);

  CLI::App* table = AddVerb(&app_, "table", kTableHelp, MakeTable);
  AddPartition(table);
  table->add_option("--key", words_.key, "Show only this key");
  table->add_flag("--watch", words_.follow, "After the rows, show each change");
  table->add_flag("--stale-ok", words_.stale_ok, "Stay at a node that may lack new changes")
      ->needs("--watch");

  CLI::App* offsets = AddVerb(&app_, "offsets", kOffsetsHelp,
                              [](const Words& words, const CLI::App&) -> MadeCommand {
                                return Offsets{*ParseTarget(words.target), ParseSince(words.since)};
                              });
  AddTarget(offsets)->required();
  AddSince(offsets, "Also show the first offset of this time, or of so long ago");
}

void Definitions::AddReadingOptions(CLI::App* verb) {
  verb->add_flag("--print-epoch", words_.print_epoch, "Show each record's epoch");
  verb->add_flag("--print-headers", words_.print_headers, "Show each record's headers");
  verb->add_option("-K,--key-separator", words_.key_separator,
                   "With -o raw: print the key and this separator before each value; \\t is a tab")
      ->check(ChecksSeparator());
  verb->add_flag("--linearizable", words_.linearizable,
                 "Include every append that was acknowledged before; needs a leader");
  verb->add_option("--min-offset", words_.min_offset,
                   "Wait until the node has all records below this offset")
      ->check(InRange(int64_t{0}, kOffsetLimit.value() - 1));
  verb->add_option("--last-epoch", words_.last_epoch,
                   "The epoch of the record before --from; fail if a recovery has lost it")
      ->check(InRange(int64_t{0}, kEpochLimit.value() - 1));
  AddTopicId(verb);
}

CLI::Option* Definitions::AddSince(CLI::App* verb, const std::string& help) {
  return verb->add_option("--since", words_.since, help)->check(ChecksTime());
}

}  // namespace quorum::client::quorumctl
