// The variables of the flags that flags.cc defines and verb_configs.cc reads. Both include this
// file, because a declaration must not follow its definition in a joined unit.
//
// Thread: main's.

#pragma once

#include <gflags/gflags.h>

DECLARE_string(data_dir);
DECLARE_string(cluster_id);
DECLARE_int64(node_id);
DECLARE_string(directory_id);
DECLARE_string(initial_voters);
DECLARE_string(admin);
DECLARE_string(admin_token_file);
DECLARE_bool(join);
DECLARE_bool(unprintable_cluster_id);
DECLARE_int64(lanes);
DECLARE_string(founder);
DECLARE_string(found_with);
DECLARE_string(also_ask);
DECLARE_string(founding_mark);
DECLARE_string(kube_api);
DECLARE_string(kube_account_dir);
DECLARE_string(partition);
DECLARE_int64(from_offset);
DECLARE_int64(max_batches);
DECLARE_bool(records);
DECLARE_string(format);
DECLARE_int64(accept_loss);
DECLARE_string(listen_address);
DECLARE_string(advertised_address);
DECLARE_string(bootstrap);
DECLARE_string(http_address);
DECLARE_string(tls_dir);
DECLARE_string(peer_listen_address);
DECLARE_string(peer_advertised_address);
DECLARE_string(peer_names);
DECLARE_string(client_tls_dir);
DECLARE_string(client_certificates);
DECLARE_string(jwt_keys_file);
DECLARE_string(jwt_kube_api);
DECLARE_string(jwt_issuer);
DECLARE_string(jwt_audience);
DECLARE_string(access);
DECLARE_string(tls_mode);
DECLARE_int64(connection_age_ms);
DECLARE_int64(handshakes_per_second);
DECLARE_int64(metrics_partitions_max);
DECLARE_int64(shards);
DECLARE_int64(reader_threads);
DECLARE_int64(cache_bytes);
DECLARE_int64(unsynced_bytes_max);
DECLARE_int64(disk_free_min_bytes);
DECLARE_int64(memory_max);
DECLARE_bool(grow_windows);
DECLARE_int64(fetch_bytes_max);
DECLARE_int64(record_bytes_max);
DECLARE_int64(batch_bytes_max);
DECLARE_int64(snapshot_rate);
DECLARE_int64(snapshot_memory);
DECLARE_int64(fold_memory);
DECLARE_int64(scrub_period_ms);
DECLARE_int64(scrub_rate);
DECLARE_int64(metadata_segment_bytes);
DECLARE_string(rack);
DECLARE_int64(metadata_voters);
DECLARE_int64(move_after_ms);
DECLARE_int64(balance_after_ms);
DECLARE_int64(leader_return_after_ms);
DECLARE_int64(moves_max);
DECLARE_int64(election_timeout_ms);
DECLARE_int64(fetch_timeout_ms);
DECLARE_int64(election_backoff_max_ms);
DECLARE_int64(request_timeout_ms);
DECLARE_int64(retry_backoff_ms);
DECLARE_int64(fetch_max_wait_ms);
DECLARE_int64(watermark_delay_ms);
DECLARE_int64(client_wait_max_ms);
DECLARE_int64(disk_stuck_exit_after_ms);
DECLARE_int64(shutdown_timeout_ms);
DECLARE_int64(replace_after_ms);
DECLARE_bool(await_voters);
DECLARE_string(trace_file);
DECLARE_uint64(seed);
