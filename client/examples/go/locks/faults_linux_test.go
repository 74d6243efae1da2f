package main

// Real instances on a real node. The variables QUORUMD and QUORUMCTL name the programs.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/quorum-log/quorum/client/go/quorumtest"
)

// The longest wait, on a busy machine.
const patience = 5 * time.Minute

// Go may repeat a request on a connection that was used before.
var web = &http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}

// The test program is also the instance.
func TestMain(m *testing.M) {
	if os.Getenv("LOCKS_INSTANCE") != "" {
		main()
	}
	m.Run()
}

func startNode(t *testing.T) {
	t.Setenv("QUORUM_BOOTSTRAP", quorumtest.Start(t).Address)
	quorumctl(t, "topic", "create", "locks", "--config=cleanup.policy=snapshot")
}

func quorumctl(t *testing.T, words ...string) {
	program := cmp.Or(os.Getenv("QUORUMCTL"), "quorumctl")
	if output, err := exec.Command(program, words...).CombinedOutput(); err != nil {
		t.Fatalf("quorumctl %v: %v\n%s", words, err, output)
	}
}

type instance struct {
	*exec.Cmd
	address string
}

func startInstance(t *testing.T) instance {
	// No other test has this host, so the port stays free.
	host := fmt.Sprintf("127.%d.%d.1:0", 1+rand.N(250), rand.N(250))
	listener := must(net.Listen("tcp", host))
	address := listener.Addr().String()
	i := instance{exec.Command(must(os.Executable()), address), address}
	listener.Close()
	i.Env, i.Stderr = append(os.Environ(), "LOCKS_INSTANCE=1"), t.Output()
	must(0, i.Start())
	t.Cleanup(i.kill)
	for began := time.Now(); i.send("door", request{}).status == 0; time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > patience {
			t.Fatal("the instance does not serve")
		}
	}
	return i
}

func (i instance) kill() {
	_ = i.Process.Kill()
	_ = i.Wait()
}

func (i instance) send(lock string, r request) (got response) {
	method, url := "GET", "http://"+i.address+"/"+lock
	if r.owner != "" {
		method, url = "PUT", fmt.Sprintf("%s?owner=%s&ttl=%v", url, r.owner, r.ttl)
	}
	if r.token != (fencingToken{}) {
		url += fmt.Sprintf("&epoch=%d&token=%d", r.token.Epoch, r.token.Token)
	}
	answer, err := web.Do(must(http.NewRequest(method, url, nil)))
	if err != nil {
		return response{}
	}
	defer answer.Body.Close()
	if json.NewDecoder(answer.Body).Decode(&got.lease) != nil {
		return response{}
	}
	return response{answer.StatusCode, got.lease}
}

func TestARestoreKeepsLeasesAndRaisesTokens(t *testing.T) {
	startNode(t)
	first, backup := startInstance(t), filepath.Join(t.TempDir(), "backup")
	ann := request{owner: "ann", ttl: time.Hour}
	cycle := func() fencingToken {
		token := first.send("door", ann).fencingToken
		if got := first.send("door", request{owner: "ann", token: token}); got.status != http.StatusOK {
			t.Fatalf("the release has got %v", got)
		}
		return token
	}
	cycle()
	kept := first.send("gate", ann)
	quorumctl(t, "backup", "locks", "--to="+backup)
	var last fencingToken
	for range 5 {
		last = cycle()
	}
	quorumctl(t, "restore", "locks", "--from="+backup, "--replace")
	second := startInstance(t)
	if got := second.send("gate", request{}); got != kept {
		t.Errorf("the restored lease is %v, want %v", got, kept)
	}
	if got := second.send("door", request{owner: "bob", ttl: time.Hour}); got.Owner != "bob" ||
		!got.above(last) {
		t.Errorf("after the token %v, bob has got %v", last, got)
	}
}

// round is the history of one lock.
type round struct {
	lock  string
	began time.Time
	// The requests that wait for the paused instance.
	late sync.WaitGroup

	mutex   sync.Mutex
	history []porcupine.Operation
}

func (o *round) send(to instance, r request) response {
	r.sent = time.Now()
	got := to.send(o.lock, r)
	r.ended = time.Now()
	call, end := int64(r.sent.Sub(o.began)), int64(r.ended.Sub(o.began))
	if got.status == 0 {
		end, r.ended = math.MaxInt64, r.ended.Add(patience)
	}
	o.mutex.Lock()
	defer o.mutex.Unlock()
	o.history = append(o.history, porcupine.Operation{Input: r, Output: got, Call: call, Return: end})
	return got
}

// contend lets three owners take, renew, read and release the lock. With a paused instance, each
// owner sends one request there first. It gets no answer, and repeats it at the healthy instance.
func (o *round) contend(healthy instance, paused *instance) {
	var owners sync.WaitGroup
	for _, owner := range []string{"ann", "bob", "eve"} {
		owners.Go(func() {
			const requests = 16
			var token fencingToken
			for i, late := 0, rand.N(requests); i < requests; i++ {
				r := request{owner: owner, ttl: time.Hour, token: token}
				switch choice := rand.N(6); {
				case choice == 0:
					r = request{}
				case choice == 1:
					r.ttl = time.Millisecond
				case choice > 2 && token != fencingToken{}:
					r.ttl = 0
				}
				if paused != nil && i == late {
					o.late.Go(func() { o.send(*paused, r) })
				}
				if got := o.send(healthy, r); r.owner != "" {
					if token = (fencingToken{}); got.status == http.StatusOK {
						token = got.fencingToken
					}
				}
			}
		})
	}
	owners.Wait()
}

func TestHistoriesAreLinearizableUnderPausesAndKills(t *testing.T) {
	startNode(t)
	healthy, faulty := startInstance(t), startInstance(t)
	statuses := map[int]int{}
	for number := range 16 {
		o := &round{lock: fmt.Sprint("lock", number), began: time.Now()}
		must(0, faulty.Process.Signal(syscall.SIGSTOP))
		o.contend(healthy, &faulty)
		// Before every second kill, the instance gets a moment to propose its late requests.
		kills := number%4 == 3
		if number%8 != 3 {
			must(0, faulty.Process.Signal(syscall.SIGCONT))
		}
		if kills {
			time.Sleep(rand.N(3 * time.Millisecond))
			faulty.kill()
		}
		o.contend(healthy, nil)
		o.late.Wait()
		if kills {
			faulty = startInstance(t)
		}
		o.send(faulty, request{})
		for _, operation := range o.history {
			statuses[operation.Output.(response).status]++
		}
		if !isLinearizable(o.history) {
			for _, operation := range o.history {
				t.Logf("%+v", operation)
			}
			t.Fatalf("the history of %s is not linearizable", o.lock)
		}
	}
	if t.Log(statuses); statuses[0] == 0 || statuses[200] == 0 || statuses[409] == 0 {
		t.Error("the histories lack successes, refusals or unknown outcomes")
	}
}
