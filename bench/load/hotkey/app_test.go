//go:build unix

package hotkey

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/troupedb/troupe/bench/load/drive"
	"github.com/troupedb/troupe/bench/load/target"
)

func runApp(t *testing.T, script string) error {
	path := filepath.Join(t.TempDir(), "queue.sh")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+script), 0o700); err != nil {
		t.Fatal(err)
	}
	s, err := App(path, 3).Open(t.Context(), Options{
		Endpoints: []target.Endpoint{{Addr: "host:1"}}, Clients: 12, HashTag: true, Progress: new(atomic.Int64),
	})
	if err != nil {
		return err
	}
	defer s.Close()
	if _, err := s.Round(t.Context(), drive.Limit{Requests: 20}); err != nil {
		return err
	}
	return s.Check()
}

func TestAppProtocol(t *testing.T) {
	for script, want := range map[string]string{
		"echo ready; /bin/cat":         "<nil>",
		"echo ready; /bin/cat; echo 7": `job "7" was delivered twice`,
		"echo ready; /bin/cat; exit 3": "exit status 3",
		`echo "$@"; /bin/cat`:          `printed "host:1 {queue} 2"`,
		"true":                         "exited before the end of its input",
	} {
		if err := runApp(t, script); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got the error %v, want %s", script, err, want)
		}
	}
}
