#!/bin/bash
# ./dev bench [FLAGS]: measures Quorum, etcd and the limits of this machine, one after the other.
# --help lists the flags. docs/benchmarks.md has the last saved result.
set -euo pipefail
# shellcheck source=.ci/dev/common.bash
source "$(dirname "${BASH_SOURCE[0]}")/common.bash"
# shellcheck source=.ci/dev/cluster.bash
source "$(dirname "${BASH_SOURCE[0]}")/cluster.bash"

usage() {
  cat <<'TEXT'
usage: ./dev bench [FLAGS]

  ./dev bench                   three rounds, then kills and trims: about 40 minutes
  ./dev bench --quick           one short round of a few minutes; its figures are only rough
  ./dev bench --save            also writes docs/benchmarks.md

  --rounds=N          number of rounds; each one starts new clusters (default 3)
  --seconds=S         measured seconds of each load (default 10)
  --systems=LIST      any of quorum, etcd and floors, which are the limits of the machine
                      (default all)
  --runs=LIST         any of load, kills, busy, idle, many, compact, space, install, catalog
                      and voters (default all)
  --single            the run `load` measures only single records with one outstanding call
  --kills=N           how many times the leader of each system is killed (default 30); the
                      run `busy` kills it under load, with syncs of 10 ms (default 100)
  --partitions=N      partitions of the runs `kills`, `idle` and `install` (default 1000)
  --many=N            partitions of the run `many`, and topics of `catalog` (default 10000)
  --starts=N          pairs of starts in the run `catalog` (default 20)
  --rate=N            appends a second in the run `install` (default 300)
  --dir=DIR           folder for the data, on a real disk (default .quorum/bench)
  --base-port=P       the first of 60 ports on 127.0.0.1 (default 17300)
  --bin=DIR           folder like bazel-bin with programs that are built already
  --results=FILE      also writes the raw results, one JSON object on each line
  --quorumd=FLAGS     more flags for Quorum's nodes, separated by spaces, to compare settings

Close other programs first. The report says how much CPU time they have used.
TEXT
}

quick=false save=false single=false quorumd_flags=() quorumd_environment=()
rounds="" seconds="" systems=quorum,etcd,floors partitions=1000 many=10000
all_runs=load,kills,busy,idle,many,compact,space,install,catalog,voters
runs="${all_runs}" kills="" starts="" rate=300
dir="${QUORUM_ROOT}/.quorum/bench" base_port=17300 bin="" results=""
command_line="./dev bench $*"
for argument in "$@"; do
  value="${argument#*=}"
  case "${argument}" in
    --quick) quick=true ;;
    --save) save=true ;;
    --single) single=true ;;
    --rounds=*) rounds="${value}" ;;
    --seconds=*) seconds="${value}" ;;
    --systems=*) systems="${value}" ;;
    --partitions=*) partitions="${value}" ;;
    --many=*) many="${value}" ;;
    --runs=*) runs="${value}" ;;
    --kills=*) kills="${value}" ;;
    --starts=*) starts="${value}" ;;
    --rate=*) rate="${value}" ;;
    --dir=*) dir="${value}" ;;
    --base-port=*) base_port="${value}" ;;
    --bin=*) bin="${value}" ;;
    --results=*) results="${value}" ;;
    --quorumd=*) read -ra quorumd_flags <<<"${value}" ;;
    -h | --help)
      usage
      exit 0
      ;;
    *)
      usage >&2
      exit 2
      ;;
  esac
done
if "${quick}"; then
  rounds="${rounds:-1}" seconds="${seconds:-1.5}" busy_kills="${kills:-3}" kills="${kills:-3}"
  warmup=0.5 settle=1 idle_seconds=5 failovers=1 creations=1
  updates=100000 segment_bytes=1048576 trim_records=50000 trim_seconds=20
  installs=50 topics=100 starts="${starts:-2}"
  shapes=("1 1" "1 16" "1 100" "100 1" "100 16")
else
  rounds="${rounds:-3}" seconds="${seconds:-10}" busy_kills="${kills:-100}" kills="${kills:-30}"
  warmup=2 settle=10 idle_seconds=20 failovers=3 creations=4
  updates=5000000 segment_bytes=0 trim_records=4000000 trim_seconds=60
  installs="${partitions}" topics="${many}" starts="${starts:-20}"
  shapes=("1 1" "1 16" "1 100" "100 1" "100 16" "100 100")
fi
! "${single}" || shapes=("1 1")
[[ "${rounds}" =~ ^[1-9][0-9]?$ ]] || die "--rounds is a number from 1 to 99"
[[ "${seconds}" =~ ^[0-9]+(\.[0-9]+)?$ ]] || die "--seconds is a number"
[[ "${partitions}" =~ ^[1-9][0-9]{0,3}$ ]] || die "--partitions is a number from 1 to 9999"
[[ "${many}" =~ ^([1-9][0-9]{0,3}|10000)$ ]] || die "--many is a number from 1 to 10000"
[[ "${base_port}" =~ ^[1-9][0-9]{3,4}$ ]] || die "--base-port is a number from 1000"
[[ "${kills}" =~ ^[1-9][0-9]{0,2}$ ]] || die "--kills is a number from 1 to 999"
[[ "${starts}" =~ ^[1-9][0-9]{0,2}$ ]] || die "--starts is a number from 1 to 999"
[[ "${rate}" =~ ^[1-9][0-9]{0,4}$ ]] || die "--rate is a number from 1 to 99999"
[[ "${runs}," =~ ^((${all_runs//,/|}),)+$ ]] || die "--runs is a list of ${all_runs//,/, }"
[[ "${runs}" != *catalog* ]] || ((topics > 10)) || die "--many is above 10 for the run catalog"
[[ "${systems}" =~ ^(quorum|etcd|floors)(,(quorum|etcd|floors))*$ ]] ||
  die "--systems is a list of quorum, etcd and floors"

wants() {
  [[ ",${systems}," == *",$1,"* ]]
}

wants_run() {
  [[ ",${runs}," == *",$1,"* ]]
}

# --- The processes that this script has started, by name. Their start times make sure that a pid
# still belongs to the same process, because the kernel uses pids again. ---
declare -A pid_of=() started_of=()

start() {
  local name="$1"
  shift
  "$@" >>"${work}/${name}.log" 2>&1 &
  pid_of["${name}"]=$!
  # Otherwise bash prints a message when the process is killed.
  disown
  started_of["${name}"]="$(start_time "${pid_of[${name}]}")"
}

runs() {
  [[ -n "${started_of[$1]}" && "$(start_time "${pid_of[$1]}")" == "${started_of[$1]}" ]]
}

# Sends the signal to all processes before it waits, so that no node waits for a successor that has
# ended.
stop_all() {
  local name tries
  for name in "${!pid_of[@]}"; do
    ! runs "${name}" || kill -TERM "${pid_of[${name}]}" 2>/dev/null || true
  done
  for name in "${!pid_of[@]}"; do
    for ((tries = 0; tries < 200; tries++)); do
      runs "${name}" || break
      sleep 0.1
    done
    ! runs "${name}" || kill -KILL "${pid_of[${name}]}" 2>/dev/null || true
  done
  pid_of=() started_of=()
}

clean_up() {
  local code=$?
  trap - EXIT INT TERM
  stop_all
  ((code == 0)) || show_logs >&2
  [[ -z "${work:-}" ]] || rm -rf "${work}"
  exit "${code}"
}

show_logs() {
  local log
  for log in "${work:-/nonexistent}"/*.log; do
    [[ ! -s "${log}" ]] || printf '\n--- the end of %s\n%s\n' "${log}" "$(tail -n 5 "${log}")"
  done
}

# Whether a page on this machine answers with the HTTP status 200.
answers() {
  (
    exec 3<>"/dev/tcp/127.0.0.1/$1"
    printf 'GET %s HTTP/1.0\r\n\r\n' "$2" >&3
    IFS= read -r -t 5 line <&3
    [[ "${line}" == *" 200 "* ]]
  ) 2>/dev/null
}

wait_for() {
  local name="$1" port="$2" page="$3" tries
  for ((tries = 0; tries < 300; tries++)); do
    answers "${port}" "${page}" && return 0
    runs "${name}" || die "${name} has ended"
    sleep 0.1
  done
  die "${name} does not answer 200 at :${port}${page}"
}

# --- The systems. Their ports, counted from the base port: Quorum has 1 to 5, and 11 to 15 for its
# HTTP pages. etcd has 21 to 23 for clients, 31 to 33 for its members, and 41 to 43 for its HTTP
# pages. The echo server has 51. ---
port() {
  echo $((base_port + $1))
}

directory_id() {
  printf '00000000-0000-4000-8000-%012d' "$1"
}

start_quorum_node() {
  start "quorum$1" env "${quorumd_environment[@]}" \
    "${bin}/service/server/quorumd" serve --data-dir="${work}/quorum$1" \
    --cluster-id=bench --node-id="$1" --listen-address="127.0.0.1:$(port "$1")" \
    --http-address="127.0.0.1:$(port $((10 + $1)))" --shutdown-timeout-ms=3000 \
    "${quorumd_flags[@]}" "${@:2}"
}

start_quorum() {
  local node voters=""
  for node in 1 2 3; do
    voters+="${voters:+,}${node}@127.0.0.1:$(port "${node}"):$(directory_id "${node}")"
  done
  for node in 1 2 3; do
    rm -rf "${work}/quorum${node}"
    "${bin}/service/server/quorumd" format --data-dir="${work}/quorum${node}" --cluster-id=bench \
      --node-id="${node}" --directory-id="$(directory_id "${node}")" \
      --initial-voters="${voters}" >>"${work}/quorum${node}.log" 2>&1 ||
      die "quorumd format failed: $(tail -n 3 "${work}/quorum${node}.log")"
    start_quorum_node "${node}"
  done
  for node in 1 2 3; do wait_for "quorum${node}" "$(port $((10 + node)))" /readyz; done
}

start_etcd_node() {
  local node cluster="" client peer
  for node in 1 2 3; do
    cluster+="${cluster:+,}etcd${node}=http://127.0.0.1:$(port $((30 + node)))"
  done
  client="http://127.0.0.1:$(port $((20 + $1)))" peer="http://127.0.0.1:$(port $((30 + $1)))"
  start "etcd$1" etcd --name="etcd$1" --data-dir="${work}/etcd$1" --pre-vote=true \
    --quota-backend-bytes=8589934592 --initial-cluster="${cluster}" \
    --initial-cluster-state=new --initial-cluster-token=bench --listen-client-urls="${client}" \
    --advertise-client-urls="${client}" --listen-peer-urls="${peer}" \
    --initial-advertise-peer-urls="${peer}" \
    --listen-metrics-urls="http://127.0.0.1:$(port $((40 + $1)))" --logger=zap \
    --log-outputs=stderr
}

start_etcd() {
  local node
  for node in 1 2 3; do
    rm -rf "${work}/etcd${node}"
    start_etcd_node "${node}"
  done
  for node in 1 2 3; do wait_for "etcd${node}" "$(port $((40 + node)))" /health; done
}

# Sets `target` to the flags that describe a system to the load generator.
about() {
  local first="$1" name="$2" pages="$3" counters="$4" node
  local addresses="" pids="" metrics=""
  for node in 1 2 3; do
    addresses+="${addresses:+,}127.0.0.1:$(port $((first + node)))"
    metrics+="${metrics:+,}127.0.0.1:$(port $((pages + node)))"
    pids+="${pids:+,}${pid_of[${name}${node}]}"
  done
  target=(--system="${name}" --addresses="${addresses}" --pids="${pids}" --metrics="${metrics}"
    --sync_counters="${counters}" --data_dir="${work}")
}

about_quorum() {
  about 0 quorum 10 quorum_fsyncs_total
}

# The counter of backend commits appears twice, because etcd syncs twice for each: first the data,
# then its meta page.
about_etcd() {
  local commits=etcd_disk_backend_commit_duration_seconds_count
  about 20 etcd 40 "etcd_disk_wal_fsync_duration_seconds_count,${commits},${commits}"
}

# --- The runs. Each adds one line to the results. ---
line=""
measure() {
  local what="$1"
  shift
  printf '  %s\n' "${what}" >&2
  line="$("${generator}" "$@" --round="${round}" 2>>"${work}/generator.log")" ||
    die "${what}: $(grep -m 1 '^F' "${work}/generator.log" || tail -n 3 "${work}/generator.log")"
  echo "${line}" >>"${raw}"
}

load() {
  local shape records outstanding
  for shape in "${shapes[@]}"; do
    read -r records outstanding <<<"${shape}"
    measure "$1: ${outstanding} outstanding, ${records} a batch" load "${target[@]}" \
      --outstanding="${outstanding}" --records="${records}" --seconds="${seconds}" \
      --warmup_seconds="${warmup}"
    ! "${single}" || continue
    # Measure idempotent appends directly after plain ones. Later they would be slower, because the
    # disk holds more data.
    [[ "$1" == Quorum && "${shape}" =~ ^(1 1|1 16|100 16)$ ]] || continue
    measure "$1: ${outstanding} outstanding, ${records} a batch, idempotent" load "${target[@]}" \
      --idempotent --outstanding="${outstanding}" --records="${records}" --seconds="${seconds}" \
      --warmup_seconds="${warmup}"
  done
}

round_of_quorum() {
  start_quorum
  about_quorum
  load Quorum
  "${single}" || spread_loads
  stop_all
}

spread_loads() {
  local flags=(--topic=spread --partitions=12 --outstanding=100 --seconds="${seconds}"
    --warmup_seconds="${warmup}")
  measure "Quorum: 100 outstanding over 12 partitions" load "${target[@]}" "${flags[@]}"
  measure "Quorum: AppendBatch to 12 partitions, 100 a batch" load "${target[@]}" "${flags[@]}" \
    --append_batch --records=100 --outstanding=6
}

round_of_etcd() {
  start_etcd
  about_etcd
  load etcd
  stop_all
}

round_of_floors() {
  local outstanding address
  address="127.0.0.1:$(port 51)"
  measure "floor: fdatasync of 4 KiB" fsync --data_dir="${work}" --seconds="${seconds}"
  start echo "${generator}" echo-server --listen_address="${address}"
  until (exec 3<>"/dev/tcp/127.0.0.1/$(port 51)") 2>/dev/null; do
    runs echo || die "the echo server has ended"
    sleep 0.1
  done
  for outstanding in 1 16 100; do
    measure "floor: bare gRPC echo, ${outstanding} outstanding" load --system=echo \
      --addresses="${address}" --pids="${pid_of[echo]}" --data_dir="${work}" \
      --outstanding="${outstanding}" --seconds="${seconds}" --warmup_seconds="${warmup}"
  done
  stop_all
}

# restart_victim SYSTEM PAGES PAGE: starts the node that the last run has killed. PAGE is the HTTP
# page that says whether a node is ready, and PAGES is the offset of its port.
restart_victim() {
  local victim
  victim="$(sed -n 's/.*"victim":\([0-9]*\).*/\1/p' <<<"${line}")"
  "start_$1_node" "${victim}"
  wait_for "$1${victim}" "$(port $(($2 + victim)))" "$3"
  sleep 1
}

# kill_leaders SYSTEM PAGES PAGE [FLAGS]: kills the leader of a running cluster several times, and
# starts it again each time.
kill_leaders() {
  local system="$1" pages="$2" page="$3" repeat
  shift 3
  for ((repeat = 1; repeat <= kills; repeat++)); do
    "about_${system}"
    measure "${system}: kill -9 of the leader, ${repeat} of ${kills}" gap "${target[@]}" "$@"
    restart_victim "${system}" "${pages}" "${page}"
  done
}

kills_of_quorum() {
  start_quorum
  kill_leaders quorum 10 /readyz --topic=killed
  kill_leaders quorum 10 /readyz --topic=many --partitions="${partitions}"
  stop_all
}

# The followers sync most of the time, and have no Fetch at the leader then. The load runs for a
# random time, so that the kills hit every phase of a sync.
run_busy() {
  local repeat slow_syncs
  slow_syncs="$(realpath -e "${bin}/tests/integration/libstuck_sync.so")"
  echo 10 >"${work}/sync_ms"
  quorumd_environment=(LD_PRELOAD="${slow_syncs}" QUORUM_TEST_STUCK="${work}/sync_ms")
  start_quorum
  for ((repeat = 1; repeat <= busy_kills; repeat++)); do
    about_quorum
    measure "Quorum: kill -9 of a busy leader, ${repeat} of ${busy_kills}" gap "${target[@]}" \
      --topic=busy --busy_ms=$((300 + RANDOM % 100))
    restart_victim quorum 10 /readyz
  done
  stop_all
  quorumd_environment=()
}

kills_of_etcd() {
  start_etcd
  kill_leaders etcd 40 /health
  stop_all
}

idle_partitions() {
  local repeat node flags=(--topic=idle --partitions="${partitions}")
  start_quorum
  about_quorum
  measure "Quorum: ${partitions} idle partitions" idle "${target[@]}" "${flags[@]}" \
    --settle_seconds="${settle}" --seconds="${idle_seconds}"
  for ((repeat = 1; repeat <= failovers; repeat++)); do
    node=$(((repeat - 1) % 3 + 1))
    about_quorum
    measure "Quorum: kill -9 of node ${node} of ${partitions} partitions" failover \
      "${target[@]}" "${flags[@]}" --victim="${node}"
    start_quorum_node "${node}"
    wait_for "quorum${node}" "$(port $((10 + node)))" /readyz
    sleep 2
  done
  stop_all
}

many_partitions() {
  local repeat
  for ((repeat = 1; repeat <= creations; repeat++)); do
    start_quorum
    about_quorum
    measure "Quorum: ${many} partitions, ${repeat} of ${creations}" idle "${target[@]}" \
      --topic=many --partitions="${many}" --settle_seconds="${settle}" --seconds="${idle_seconds}"
    stop_all
  done
}

join_quorum() {
  rm -rf "${work}/quorum$1"
  "${bin}/service/server/quorumd" format --data-dir="${work}/quorum$1" --cluster-id=bench \
    --node-id="$1" --join >>"${work}/quorum$1.log" 2>&1 || die "quorumd format --join failed"
  start_quorum_node "$1" --bootstrap="127.0.0.1:$(port 1)"
}

# Like `measure`, for a run that asks for nodes to be started (tests/bench/scenario.h).
scenario() {
  local what="$1" request node addresses=""
  shift
  printf '  %s\n' "${what}" >&2
  for node in 1 2 3 4; do addresses+="${addresses:+,}127.0.0.1:$(port "${node}")"; done
  line=""
  while IFS= read -r request; do
    case "${request}" in
      "start 4") join_quorum 4 ;;
      "start "?) start_quorum_node "${request#start }" ;;
      *) line="${request}" ;;
    esac </dev/null
  done < <("${generator}" "$@" "${target[@]}" --addresses="${addresses}" --round="${round}" \
    2>>"${work}/generator.log")
  [[ -n "${line}" ]] ||
    die "${what}: $(grep -m 1 '^F' "${work}/generator.log" || tail -n 3 "${work}/generator.log")"
  echo "${line}" >>"${raw}"
}

in_new_cluster() {
  start_quorum
  about_quorum
  scenario "$@"
  stop_all
}

run_compact() {
  in_new_cluster "Quorum: ${updates} updates of 100 keys" compact --updates="${updates}" \
    --segment_bytes="${segment_bytes}"
  [[ "${line}" != *:false* ]] || die "the readers have different tables: ${line}"
}

run_space() {
  local flags=(--updates="${trim_records}" --settle_seconds="${settle}" --seconds="${trim_seconds}")
  in_new_cluster "Quorum: a trim of the only topic" space "${flags[@]}"
  in_new_cluster "Quorum: a trim of a topic that shares its files" space "${flags[@]}" --shared
}

run_install() {
  local round
  for ((round = 1; round <= rounds; round++)); do
    in_new_cluster "Quorum: ${installs} installations, ${round} of ${rounds}" install \
      --partitions="${installs}" --settle_seconds="${settle}" --seconds="${idle_seconds}" \
      --rate="${rate}"
  done
}

# The two clusters take turns, so that a change in the speed of the machine hits both.
run_catalog() {
  local round=1 count counts=(10 "${topics}")
  for count in "${counts[@]}"; do
    in_new_cluster "Quorum: ${count} topics, of which ten stay" topics --topics="${count}" \
      --settle_seconds=$((3 * settle))
    mkdir "${work}/topics${count}"
    mv "${work}"/quorum[123] "${work}/topics${count}"
  done
  for (( ; round <= starts; round++)); do
    for count in "${counts[@]}"; do
      mv "${work}/topics${count}"/quorum[123] "${work}"
      scenario "start after ${count} topics, ${round} of ${starts}" start --topics="${count}"
      kill -KILL "${pid_of[quorum1]}"
      # The others elect their leaders meanwhile.
      sleep 1
      scenario "and of one node" start --topics="${count}" --nodes=1
      stop_all
      mv "${work}"/quorum[123] "${work}/topics${count}"
    done
    counts=("${counts[1]}" "${counts[0]}")
  done
}

run_voters() {
  local round node addresses
  for ((round = 1; round <= rounds; round++)); do
    start_quorum
    for node in 4 5; do join_quorum "${node}"; done
    addresses=""
    for node in 1 2 3 4 5; do
      wait_for "quorum${node}" "$(port $((10 + node)))" /readyz
      addresses+="${addresses:+,}127.0.0.1:$(port "${node}")"
    done
    measure "Quorum: 1, 3, 5, 3 and 1 voters, ${round} of ${rounds}" voters \
      --addresses="${addresses}" --settle_seconds="${warmup}"
    stop_all
  done
}

# --- Preparation ---
packages=("${BUILD_PACKAGES[@]}" git iproute2 python3)
if wants etcd; then
  had_etcd="$(missing_packages etcd-server)"
  packages+=(etcd-server)
fi
ensure_packages "${packages[@]}"
# Where systemd runs, Debian's package starts an etcd server. Stop it if this script has just
# installed the package.
if [[ -n "${had_etcd:-}" ]] && systemctl is-active --quiet etcd 2>/dev/null; then
  systemctl disable --now --quiet etcd
fi
if [[ -z "${bin}" ]]; then
  bazel build --ui_event_filters=-info //tests/bench:quorum_bench //service/server:quorumd \
    //tests/integration:libstuck_sync.so >&2
  bin="${QUORUM_ROOT}/bazel-bin"
fi
generator="${bin}/tests/bench/quorum_bench"
[[ -x "${generator}" ]] || die "there is no ${generator}"

for offset in 1 2 3 4 5 11 12 13 14 15 21 22 23 31 32 33 41 42 43 51; do
  owner="$(listener_of "$(port "${offset}")")"
  [[ -z "${owner}" ]] ||
    die "port $(port "${offset}") is in use by ${owner}; use --base-port=P for other ports"
done
mkdir -p "${dir}"
case "$(stat -f -c %T "${dir}")" in
  tmpfs | ramfs) die "${dir} is in memory, where a sync has no effect; name a disk with --dir" ;;
esac
work="$(mktemp -d "${dir}/run.XXXXXX")"
raw="${work}/results.jsonl"
trap clean_up EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

load_before="$(cut -d' ' -f1 /proc/loadavg)"
for ((round = 1; round <= rounds; round++)); do
  wants_run load || break
  order=(quorum etcd floors)
  ((round % 2)) || order=(floors etcd quorum)
  for system in "${order[@]}"; do
    wants "${system}" || continue
    printf 'round %d of %d: %s\n' "${round}" "${rounds}" "${system}" >&2
    "round_of_${system}"
  done
done
round=1
for system in quorum etcd; do
  if wants "${system}" && wants_run kills; then
    echo "kills of ${system}" >&2
    "kills_of_${system}"
  fi
done
if wants quorum && wants_run idle; then
  echo "idle partitions" >&2
  idle_partitions
fi
if wants quorum && wants_run many; then
  echo "many partitions" >&2
  many_partitions
fi
for name in busy compact space install catalog voters; do
  if wants quorum && wants_run "${name}"; then
    echo "${name}" >&2
    "run_${name}"
  fi
done

[[ -z "${results}" ]] || cp "${raw}" "${results}"
# Files that are not committed may have changed the programs, so the report says if there are any.
dirty="$(git -c safe.directory="*" status --porcelain 2>/dev/null | head -n 1)"
flags=()
"${save}" && flags=(--save=docs/benchmarks.md)
exec_report=(python3 -B tests/bench/report.py "${raw}" "${flags[@]}"
  --fact="date=$(date -u +%F)"
  --fact="commit=$(git -c safe.directory="*" rev-parse --short HEAD)${dirty:+ and local changes}"
  --fact="command=${command_line}"
  --fact="processor=$(nproc) x $(sed -n 's/^model name[^:]*: //p' /proc/cpuinfo | head -n 1)"
  --fact="memory=$(awk '/MemTotal/ { printf "%.0f GiB", $2 / 1048576 }' /proc/meminfo)"
  --fact="kernel=Linux $(uname -r)"
  --fact="disk=$(findmnt -n -o SOURCE,FSTYPE --target "${work}" | tr -s ' ')"
  --fact="load average before the first round=${load_before}")
if wants etcd; then
  exec_report+=(--fact="etcd=$(dpkg-query -W -f '${Version}' etcd-server), --pre-vote=true")
fi
"${exec_report[@]}"
