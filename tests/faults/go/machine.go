package main

// The role machine.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
)

// history is a state that depends on each command, its place in the order and its time.
type history struct {
	Count int
	// The number of the last command of each driver.
	Last  map[string]int
	CRC   uint32
	bytes []byte
}

func (h *history) Apply(command []byte, now time.Time) any {
	var from string
	var i int
	if fmt.Fscan(bytes.NewReader(command), &from, &i); i <= h.Last[from] {
		panic(fmt.Sprintln("wrong state: a repeat of", from, i))
	}
	h.Count, h.Last[from] = h.Count+1, i
	h.CRC = crc32.Update(h.CRC, crc32.IEEETable, fmt.Append(nil, from, i, now))
	copy(h.bytes[int(h.CRC)%len(h.bytes):], command)
	return h.Count
}

func (h *history) Snapshot() func(io.Writer) error {
	captured := history{h.Count, maps.Clone(h.Last), h.CRC, bytes.Clone(h.bytes)}
	return func(to io.Writer) error {
		_, err := to.Write(captured.bytes)
		return errors.Join(err, json.NewEncoder(to).Encode(captured))
	}
}

func (h *history) Restore(from io.Reader) error {
	_, err := io.ReadFull(from, h.bytes)
	return errors.Join(err, json.NewDecoder(from).Decode(h))
}

// holdUpload lets a case kill a process in the middle of an upload.
func holdUpload(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn,
	invoke grpc.UnaryInvoker, callOptions ...grpc.CallOption,
) error {
	err := invoke(ctx, method, request, reply, conn, callOptions...)
	stored, _ := reply.(*pb.UploadSnapshotResponse)
	if stored.GetPosition() > 0 && has("hang") && !happened(returning) {
		say("uploading", stored.GetPosition())
		<-returning
	}
	return err
}

func propose(m *quorum.Machine, i int) {
	command := numbered(i)
	if count, err := m.Propose(context.Background(), command); errors.Is(err, quorum.ErrResultLost) {
		say("no-result", i)
	} else {
		sayNumbered(i, err, "applied", i, count)
	}
}

func machine(ctx context.Context, client *quorum.Client) error {
	state := &history{Last: map[string]int{}, bytes: make([]byte, options["state"])}
	m, err := client.Machine(ctx, topic, 0, state,
		&quorum.MachineOptions{SnapshotBytes: int64(options["state"])})
	if err != nil {
		return err
	}
	for i := 0; m.Err() == nil && await(ctx, time.After(20*time.Millisecond)); {
		switch {
		case happened(syncs):
			if err := m.Sync(ctx); err != nil {
				return err
			}
			err := m.View(func() error {
				say("synced", state.Count, crc32.Update(state.CRC, crc32.IEEETable, state.bytes))
				return nil
			})
			if err != nil {
				return err
			}
		case happened(bursts):
			for range options["burst"] {
				i++
				propose(m, i)
			}
			say("burst", i)
		case happened(counting):
			i++
			propose(m, i)
		}
	}
	return m.Err()
}
