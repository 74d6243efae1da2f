package quorum

// Failed Sends that the program does not ask for.

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
)

const unheardSend = "ERROR quorum: a Send has failed, and nobody awaits it"

var oversized = refusal(codes.InvalidArgument, "RECORD_TOO_LARGE")

func TestAFailedSendIsLoggedUnlessItIsAwaited(t *testing.T) {
	for name, pickUp := range map[string]func(*Producer, *Pending){
		"nothing": nil,
		"Wait":    func(_ *Producer, p *Pending) { _, _ = p.Wait(context.Background()) },
		"Done":    func(_ *Producer, p *Pending) { <-p.Done() },
		"Flush":   func(p *Producer, _ *Pending) { _ = p.Flush(context.Background()) },
		"Close":   func(p *Producer, _ *Pending) { _ = p.Close(context.Background()) },
	} {
		t.Run(name, timeless(func(t *testing.T) {
			var logs seen
			log := judging(&seen{}, func(context.Context, *batchEntry) error { return oversized })
			nodes := network{}.serve(t, "first:1", plainServer(log))
			producer := must(nodes.connect(t, logTo(&logs, slog.LevelWarn)).Producer(t.Context(), "t", nil))
			var want []string
			for range 100 {
				pending := producer.Partition(0).Send(t.Context(), value("v"))
				if synctest.Wait(); pickUp != nil {
					pickUp(producer, pending)
				} else {
					want = []string{unheardSend}
				}
			}
			time.Sleep(time.Minute)
			logs.expect(t, want...)
		}))
	}
}

func TestCloseLogsTheFailedSendsThatNobodyAwaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logs seen
		log := judging(&seen{}, func(ctx context.Context, _ *batchEntry) error {
			<-ctx.Done()
			return lostLeader
		})
		nodes := network{}.serve(t, "first:1", plainServer(log))
		client := nodes.connect(t, logTo(&logs, slog.LevelError))
		for _, awaited := range []bool{false, true, false} {
			producer := must(client.Producer(t.Context(), "t", nil))
			for range 100 {
				if pending := producer.Send(t.Context(), value("v")); awaited {
					pending.Done()
				}
			}
		}
		expectError(t, client.Close(), ErrUnknown)
		expectEqual(t, strings.Join(logs.take(), ", "), unheardSend+", "+unheardSend)
		time.Sleep(time.Minute)
		logs.expect(t)
	})
}

func TestARefusalThatEndsAShardIsReportedAndDelaysTheNextCall(t *testing.T) {
	for _, verdict := range []error{oversized, fenced} {
		var told seen
		options := &LeadOptions{NoTable: true,
			OnError: func(partition uint32, err error) { told.add(partition, Reason(err)) }}
		leadTest(t, options, func(t *testing.T, l *leading) {
			var logs seen
			l.client.ownLogger = slog.New(notingHandler{slog.DiscardHandler, &logs, slog.LevelError})
			l.verdict = func() error { return verdict }
			l.say(`alive {number: 1}`)
			for round := range 3 {
				began := time.Now()
				l.say(grantOf(10+round, 0))
				c, pause := <-l.calls, time.Duration(0)
				if verdict == oversized && round > 0 {
					pause = restartBackoffFirst << (round - 1)
				}
				expectEqual(t, time.Since(began), pause)
				c.Send(c.ctx, value("v"))
				<-c.ctx.Done()
				if c.finish(c.ctx.Err()); verdict == fenced {
					told.expect(t)
					logs.expect(t, unheardSend)
				} else {
					told.expect(t, "1 RECORD_TOO_LARGE")
					expectEqual(t, len(logs.take()), 2)
				}
			}
			expectEqual(t, len(l.result), 0)
		})
	}
}
