//! Four jobs that call Quorum through generated stubs. docs/stubs.md explains their rules.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use pb::key_service_client::KeyServiceClient;
use pb::log_service_client::LogServiceClient;
use pb::text_record::ValueKind::Value;
use pb::{consume_request::Failure, consume_response, key_entry, lock_request, lock_response};
use pb::{text_record, txn_request, watch_request};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Response, Status, Streaming};
use tonic_types::StatusExt;

#[allow(clippy::all, dead_code, reason = "generated")]
mod pb {
    tonic::include_proto!("quorum.v1");
}

type Result<T, E = Box<dyn std::error::Error>> = std::result::Result<T, E>;

const USAGE: &str = "usage: jobs append NODES TOPIC PARTITIONS
       jobs worker NODES TOPIC GROUP MEMBER
       jobs lock NODES TOPIC KEY TTL_SECONDS STEPS
       jobs mirror NODES TOPIC PREFIX";

#[tokio::main]
async fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if let Err(error) = run(&arguments.iter().map(String::as_str).collect::<Vec<_>>()).await {
        eprintln!("{error}");
        std::process::exit(1);
    }
}

async fn run(arguments: &[&str]) -> Result<()> {
    match *arguments {
        ["append", nodes, topic, count] => append(Nodes::new(nodes)?, topic, count.parse()?).await,
        ["worker", nodes, topic, group, member] => {
            worker(Nodes::new(nodes)?, topic.into(), group.into(), member.into()).await
        }
        ["lock", nodes, topic, key, ttl, steps] => {
            let ttl = Duration::from_secs(ttl.parse()?);
            lock(Nodes::new(nodes)?, topic, key, ttl, steps.parse()?).await
        }
        ["mirror", nodes, topic, prefix] => mirror(Nodes::new(nodes)?, topic, prefix).await,
        _ => Err(USAGE.into()),
    }
}

// --- The loop over the nodes ---

/// A node that is silent for so long may be frozen, or cut off from its peers.
const SILENCE: Duration = Duration::from_secs(3);

/// The first node gets all calls until one fails.
#[derive(Clone)]
struct Nodes(Vec<Channel>);

impl Nodes {
    fn new(addresses: &str) -> Result<Self> {
        let dial = |address| {
            let node = Endpoint::from_shared(format!("http://{address}"))?.connect_timeout(SILENCE);
            Ok(node.http2_keep_alive_interval(Duration::from_secs(10)).connect_lazy())
        };
        addresses.split(',').map(dial).collect::<Result<_>>().map(Self)
    }

    fn current(&self) -> Channel {
        self.0[0].clone()
    }

    /// The rule for retries: pauses and moves to the next node, or returns an error that is final.
    async fn leave(&mut self, error: Status) -> Result<(), Status> {
        use Code::{Cancelled, DeadlineExceeded, Internal, Unavailable, Unknown};
        let delay = error.get_details_retry_info().and_then(|info| info.retry_delay);
        let passing = [Cancelled, DeadlineExceeded, Internal, Unavailable, Unknown];
        if delay.is_none() && !passing.contains(&error.code()) {
            return Err(error);
        }
        self.0.rotate_left(1);
        sleep(delay.unwrap_or(Duration::from_millis(100))).await;
        Ok(())
    }

    /// Repeats a request until it is answered. Also returns when the last attempt was sent.
    async fn call<M: Clone, T>(
        &mut self,
        deadline: Duration,
        message: &M,
        method: impl AsyncFn(Channel, Request<M>) -> Result<Response<T>, Status>,
    ) -> Result<(T, Instant), Status> {
        loop {
            let (mut request, sent) = (Request::new(message.clone()), Instant::now());
            request.set_timeout(deadline);
            match within(deadline, method(self.current(), request)).await {
                Ok(response) => return Ok((response.into_inner(), sent)),
                Err(error) => self.leave(error).await?,
            }
        }
    }

    /// Returns the next message of an endless stream. Opens a new stream first, if necessary.
    async fn next<T>(
        &mut self,
        stream: &mut Option<Streaming<T>>,
        mut open: impl AsyncFnMut(Channel) -> Result<Response<Streaming<T>>, Status>,
    ) -> Result<T, Status> {
        loop {
            let attempt = async {
                let messages = match stream {
                    Some(messages) => messages,
                    None => stream.insert(open(self.current()).await?.into_inner()),
                };
                messages.message().await?.ok_or(Status::unavailable("the stream has ended"))
            };
            match within(SILENCE, attempt).await {
                Ok(message) => return Ok(message),
                Err(error) => self.leave(error).await?,
            }
            *stream = None;
        }
    }
}

async fn within<T>(
    limit: Duration,
    answer: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    timeout(limit, answer).await.map_err(|_| Status::deadline_exceeded("the node is silent"))?
}

// --- Append ---

/// Appends each input line `KEY VALUE` exactly once, to the partition of its key.
async fn append(mut nodes: Nodes, topic: &str, partitions: u32) -> Result<()> {
    let init = async |node, request| LogServiceClient::new(node).init_producer(request).await;
    let send = async |node, request| LogServiceClient::new(node).append(request).await;
    let (me, _) = nodes.call(SILENCE, &pb::InitProducerRequest::default(), init).await?;
    for (count, line) in (0..).zip(std::io::stdin().lines()) {
        let line = line?;
        let (key, value) = line.split_once(' ').unwrap_or((&line, ""));
        let request = pb::AppendRequest {
            topic: topic.into(),
            partition_count: Some(partitions),
            text_records: vec![pb::TextRecord {
                key_kind: Some(text_record::KeyKind::Key(key.into())),
                value_kind: Some(Value(value.into())),
                ..Default::default()
            }],
            // The log recognizes a repeat by this stamp, so each append needs its own.
            producer: Some(pb::ProducerStamp {
                producer_id: me.producer_id,
                producer_epoch: Some(count),
                base_sequence: Some(0),
            }),
            ..Default::default()
        };
        let (stored, _) = nodes.call(SILENCE, &request, send).await?;
        println!("appended {} {}", stored.partition(), stored.base_offset());
    }
    Ok(())
}

// --- Worker ---

/// Handles each record of the member's partitions at least once.
async fn worker(mut nodes: Nodes, topic: String, group: String, member: String) -> Result<()> {
    let mut first =
        pb::ConsumeRequest { topic, group, member, as_text: true, ..Default::default() };
    let (mut last_acks, mut stream, mut requests) =
        (HashMap::new(), None, mpsc::unbounded_channel().0);
    loop {
        let open = async |node| {
            let outgoing;
            (requests, outgoing) = mpsc::unbounded_channel();
            _ = requests.send(pb::ConsumeRequest {
                acks: last_acks.values().cloned().collect(),
                ..first.clone()
            });
            LogServiceClient::new(node).consume(UnboundedReceiverStream::new(outgoing)).await
        };
        let response = nodes.next(&mut stream, open).await?;
        if !response.resume_token.is_empty() {
            first.resume_token = response.resume_token;
        }
        let problems = response.problems.into_iter().filter_map(|one| Some(one.status?.message));
        problems.chain(response.warnings).for_each(|text| eprintln!("{text}"));
        for batch in response.batches {
            let mut answer = pb::ConsumeRequest::default();
            match handle(&batch).await {
                Ok(()) => answer.acks.push(batch.ack),
                Err(message) => {
                    answer.failed.push(Failure { ack: batch.ack, message, ..Default::default() })
                }
            }
            last_acks.extend(answer.acks.iter().map(|ack| (batch.partition, ack.clone())));
            // If the stream has broken, the next read says why.
            _ = requests.send(answer);
        }
    }
}

/// Your code. After an error, the partition pauses, and its records come again.
async fn handle(batch: &consume_response::Batch) -> Result<(), String> {
    for record in &batch.text_records {
        let Some(Value(value)) = &record.value_kind else { return Err("not text".into()) };
        println!("record {} {} {} {value}", batch.partition(), record.offset(), batch.token());
    }
    Ok(())
}

// --- Lock ---

/// Waits for the lock, and runs `work`. Cancels the work before another holder can begin.
async fn lock(mut nodes: Nodes, topic: &str, key: &str, ttl: Duration, steps: u32) -> Result<()> {
    let send = async |node, request| KeyServiceClient::new(node).lock(request).await;
    let mut request = pb::LockRequest {
        topic: topic.into(),
        key_kind: Some(lock_request::KeyKind::Key(key.into())),
        nonce: format!("{:032x}", rand::random::<u128>()),
        ttl: Some(ttl.try_into()?),
        ..Default::default()
    };
    let (held, mut sent) = loop {
        let (answer, sent) = nodes.call(ttl / 6, &request, send).await?;
        request.ticket = answer.ticket;
        if let Some(held) = answer.held {
            break (held, sent);
        }
    };
    let working = work(nodes.clone(), topic, key, held.clone(), steps);
    let renewing = async {
        let mut latest = held;
        loop {
            let end = sent + Duration::try_from(latest.valid_for.unwrap_or_default())?;
            sleep_until(end.min(sent + ttl / 3)).await;
            let renewal = timeout_at(end, nodes.call(ttl / 6, &request, send));
            let (answer, at) = renewal.await.or(Err("the lock has expired"))??;
            (latest, request.ticket, sent) =
                (answer.held.ok_or("the lock is lost")?, answer.ticket, at);
        }
    };
    let outcome = tokio::select! { biased; lost = renewing => return lost, done = working => done };
    request.release = true;
    // If no node answers, the lock expires by itself.
    _ = timeout(SILENCE, nodes.call(ttl / 6, &request, send)).await;
    outcome
}

/// Your code. Each step sets the key `KEY/STEP`, but only while this hold lasts.
async fn work(
    mut nodes: Nodes,
    topic: &str,
    key: &str,
    held: lock_response::Held,
    steps: u32,
) -> Result<()> {
    let send = async |node, request| KeyServiceClient::new(node).txn(request).await;
    let token = format!("{} {}", held.leader_epoch(), held.offset());
    println!("held {token}");
    let fence = txn_request::Condition {
        key_kind: Some(txn_request::condition::KeyKind::Key(key.into())),
        condition: Some(txn_request::condition::Condition::IfValue(held.value)),
    };
    let mut txn =
        pb::TxnRequest { topic: topic.into(), conditions: vec![fence], ..Default::default() };
    for step in 0..steps {
        // A repeat of this write is harmless, even a late one, because no other step has its key.
        txn.puts = vec![txn_request::Put {
            key_kind: Some(txn_request::put::KeyKind::Key(format!("{key}/{step}"))),
            value_kind: Some(txn_request::put::ValueKind::Value(token.clone())),
            ..Default::default()
        }];
        nodes.call(SILENCE, &txn, send).await?;
        sleep(Duration::from_millis(500)).await;
    }
    Ok(())
}

// --- Mirror ---

/// Keeps the keys with a prefix in a map, and prints it after each change.
async fn mirror(mut nodes: Nodes, topic: &str, prefix: &str) -> Result<()> {
    let mut request = pb::WatchRequest {
        topic: topic.into(),
        keys: Some(watch_request::Keys::Prefix(prefix.into())),
        progress_interval: Some(Duration::from_secs(1).try_into()?),
        binary: true,
        ..Default::default()
    };
    let (mut rows, mut stream, mut synced) = (BTreeMap::new(), None, false);
    loop {
        let open = async |node| {
            synced = false;
            KeyServiceClient::new(node).watch(request.clone()).await
        };
        let response = nodes.next(&mut stream, open).await?;
        if response.reset {
            rows.clear();
        }
        synced = response.synced || (synced && !response.reset);
        let changed = response.synced || !response.entries.is_empty();
        for entry in response.entries {
            let Some(key_entry::KeyKind::BinaryKey(key)) = entry.key_kind else { continue };
            match entry.value_kind {
                Some(key_entry::ValueKind::BinaryValue(value)) => rows.insert(key, value),
                _ => rows.remove(&key),
            };
        }
        request.resume_token = response.resume_token;
        if synced && changed {
            let pairs = rows.iter().flat_map(|(key, value)| [&b" "[..], key, b"=", value]);
            println!("map{}", String::from_utf8_lossy(&pairs.collect::<Vec<_>>().concat()));
        }
    }
}
