package main

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/troupe/internal/nodecmd"
	"github.com/troupedb/troupe/gateway/node/suggest"
)

func TestJoinOptionsMatchTheMembers(t *testing.T) {
	local := suggest.Members{SameHost: true}
	for _, tc := range []struct {
		flags    string
		loopback bool
		members  suggest.Members
		want     string
	}{
		{"--port 7000", true, local, ""},
		{"--dir d --appendfsync always --protected-mode no", true, local, "--dir DATA_DIR --protected-mode no"},
		{`--dir d --appendonly no --save ""`, true, local, `--dir DATA_DIR --appendonly no --save ""`},
		{"--dir d --appendonly no", true, suggest.Members{SameHost: true, Persistent: true}, "--dir DATA_DIR"},
		{"--witness", true, suggest.Members{SameHost: true, Persistent: true, Zoned: true},
			"--dir DATA_DIR --zone ZONE"},
		{"--bind 0.0.0.0", true, local, "--bind 0.0.0.0 --advertise 127.0.0.1"},
		{"--bind 127.0.0.2 --tls-dir /tls", true, local, "--bind 127.0.0.2 --tls-dir /tls"},
		{"--bind 127.0.0.2 --tls-dir /tls", true, suggest.Members{}, "--bind ADDRESS --tls-dir TLS_DIR"},
		{"--port 0 --tls-port 7000 --tls-cert-file /c --tls-key-file /k", true, local,
			"--port 0 --tls-port TLS_PORT --tls-cert-file /c --tls-key-file /k"},
		{"--bind 0.0.0.0 --advertise a --port 7000 --insecure --maxmemory 1gb", false, local,
			"--bind 0.0.0.0 --advertise ADDRESS --port 7000 --maxmemory 1gb --insecure " +
				"--cluster-secret-file SECRET_FILE"},
	} {
		cmd := nodecmd.NodeCommand()
		if err := cmd.ParseFlags(strings.Fields(tc.flags)); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(nodecmd.JoinOptions(cmd.Flags(), tc.loopback)(tc.members), " "); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.flags, got, tc.want)
		}
	}
}
