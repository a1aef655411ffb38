package programs

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/shard/engine"
)

// fakeTarget is a target of MIGRATE that accepts every command.
type fakeTarget struct{ restores, open int }

func (f *fakeTarget) dial(string, string, time.Duration) (io.ReadWriteCloser, error) {
	f.open++
	return f, nil
}

func (f *fakeTarget) Read(b []byte) (int, error) { return copy(b, "+OK\r\n"), nil }

func (f *fakeTarget) Write(b []byte) (int, error) {
	f.restores += bytes.Count(b, []byte("RESTORE"))
	return len(b), nil
}

func (f *fakeTarget) Close() error {
	f.open--
	return nil
}

// TestInterruptedMigrate aborts an attempt after the target has stored a key. The key must not be sent again, must stay
// on the source, and the reply must not claim that nothing has happened.
func TestInterruptedMigrate(t *testing.T) {
	incompressible := make([]byte, migrateFlushBytes)
	rand.Read(incompressible)
	calls := map[string][][]byte{
		"alone":        bytes.Fields([]byte("MIGRATE host 1 a 0 0")),
		"between keys": bytes.Split([]byte("MIGRATE host 1  0 0 KEYS large a"), []byte(" ")),
		"in a script":  evalArgs("return redis.call('MIGRATE', 'host', 1, KEYS[1], 0, 0)", "1", "a"),
	}
	for name, args := range calls {
		for _, fault := range []string{"failed step", "lost locks"} {
			t.Run(name+"/"+fault, func(t *testing.T) {
				n, target, injected := newLocalNode(t, 8), &fakeTarget{}, false
				n.env.Dial = target.dial
				n.do("MSET a 1 large " + hex.EncodeToString(incompressible))
				n.failRound = func(req *engine.SagaRequest) bool {
					if target.restores == 0 || injected {
						return false
					}
					injected = true
					if fault == "lost locks" {
						for i := range req.Work {
							req.Work[i].Epoch++
						}
					}
					return fault == "failed step"
				}
				got := n.runRemote(1, args).reply
				if !strings.HasPrefix(got, "-IOERR") || *target != (fakeTarget{restores: 1}) {
					t.Errorf("got %s, and the target has %+v", got, *target)
				}
				n.expect("EXISTS a large", ":2")
			})
		}
	}
}

// TestMigrateBeforeFailingWrite runs a script that a workspace would have to run twice.
func TestMigrateBeforeFailingWrite(t *testing.T) {
	n, target := newLocalNode(t, 8), &fakeTarget{}
	n.env.Dial = target.dial
	n.do("MSET a 1 text x")
	const text = "redis.call('MIGRATE', 'host', 1, KEYS[1], 0, 0) redis.call('LPUSH', 'text', 1)"
	got := n.runRemote(1, evalArgs(text, "1", "a")).reply
	if !strings.HasPrefix(got, "-WRONGTYPE") || target.restores != 1 {
		t.Errorf("got %s, and the target has %+v", got, *target)
	}
	n.expect("EXISTS a", ":0")
}
