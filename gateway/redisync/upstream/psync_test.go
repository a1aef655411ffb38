package upstream

import (
	"errors"
	"io"
	"net"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/version"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// exchange is a command that a scripted master expects, and its reply.
type exchange struct{ command, reply string }

// scriptedMaster starts a fake master that serves one connection according to script. It returns a dialer with the
// given URL credentials, and the master's address.
func scriptedMaster(t *testing.T, credentials string, script ...exchange) (*dialer, string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var server sync.WaitGroup
	t.Cleanup(func() { l.Close(); server.Wait() })
	server.Go(func() {
		c, err := l.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		for _, e := range script {
			got := make([]byte, len(encodeCommands(e.command)))
			if _, err := io.ReadFull(c, got); err != nil || string(got) != encodeCommands(e.command) {
				t.Errorf("the master received %q (error %v), want %s", got, err, e.command)
				return
			}
			_, _ = io.WriteString(c, e.reply)
		}
	})
	u, err := ParseURL("redis://" + credentials + l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	srv, limits := &session.Server{Admission: admission.NewController(nil, nil)}, &admission.Limits{}
	limits.Timeout = time.Minute
	srv.Admission.SetLimits(limits)
	settings, err := config.New(nil, func(n int64) int64 { return n })
	if err != nil {
		t.Fatal(err)
	}
	return newDialer(network.OS{}, srv, settings, u), u.Host
}

// handshake returns a script for the replication handshake, ending with the psync exchange. The master is too old to
// support REPLCONF version.
func handshake(psync exchange) []exchange {
	return []exchange{
		{"PING", "+PONG\r\n"},
		{"REPLCONF capa eof capa psync2 capa troupe", "+OK\r\n"},
		{"REPLCONF version " + version.ValkeyRelease, "-ERR Unrecognized REPLCONF option: version\r\n"},
		psync,
	}
}

func TestPsync(t *testing.T) {
	known := position{"old", 41}
	for _, tc := range []struct {
		psync      exchange
		from, want position
		full       bool
	}{
		{exchange{"PSYNC ? -1", "\n\n+FULLRESYNC new 7\r\n"}, noPosition, position{"new", 7}, true},
		{exchange{"PSYNC old 42", "+FULLRESYNC new 7\r\n"}, known, position{"new", 7}, true},
		{exchange{"PSYNC old 42", "+CONTINUE\r\n"}, known, known, false},
		{exchange{"PSYNC old 42", "+CONTINUE new\r\n"}, known, position{"new", 41}, false},
	} {
		d, addr := scriptedMaster(t, "", handshake(tc.psync)...)
		c, pos, full, err := d.psync(t.Context(), addr, tc.from)
		if err != nil {
			t.Fatalf("%q: %v", tc.psync, err)
		}
		c.close()
		if pos != tc.want || full != tc.full {
			t.Errorf("%q: got %v, full = %v", tc.psync, pos, full)
		}
	}
}

func TestPsyncErrors(t *testing.T) {
	for reply, fatal := range map[string]bool{
		"-ERR unknown command 'PSYNC'\r\n": true,
		"-NOPERM no permissions\r\n":       true,
		"-LOADING wait\r\n":                false,
		"+CONTINUE\r\n":                    false, // there is nothing to continue from
		"":                                 false, // the master hangs up
	} {
		d, addr := scriptedMaster(t, "", handshake(exchange{"PSYNC ? -1", reply})...)
		if _, _, _, err := d.psync(t.Context(), addr, noPosition); err == nil || isFatal(err) != fatal {
			t.Errorf("%q: got error %v, want one with fatal = %v", reply, err, fatal)
		}
	}
}

func TestAuthentication(t *testing.T) {
	for _, tc := range []struct {
		credentials string
		hello       exchange
		want        string
	}{
		{"", exchange{"PING", "-NOAUTH Authentication required.\r\n"}, "requires a password"},
		{"secret@", exchange{"AUTH secret", "-WRONGPASS invalid\r\n"}, "WRONGPASS"},
		{"user:secret@", exchange{"AUTH user secret", "-WRONGPASS invalid\r\n"}, "WRONGPASS"},
	} {
		d, addr := scriptedMaster(t, tc.credentials, tc.hello)
		_, err := d.dial(t.Context(), addr)
		if err == nil || !strings.Contains(err.Error(), tc.want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got error %v, want %q without the password", tc.credentials, err, tc.want)
		}
	}
}

func TestSnapshotFraming(t *testing.T) {
	readFile := func(in io.Reader) (*rdb.Summary, error) { // the file has 4 bytes, and 2 more are read ahead
		b := make([]byte, 6)
		_, err := io.ReadFull(in, b)
		return &rdb.Summary{Bytes: 4, Rest: b[4:]}, err
	}
	for transfer, valid := range map[string]bool{
		"\n$4\r\nfilestream":          true,
		"$EOF:mark\r\nfilemarkstream": true,
		"$5\r\nfilestream":            false,
		"$EOF:mark\r\nfileMARKstream": false,
		"-ERR no snapshot\r\n":        false,
	} {
		d, addr := scriptedMaster(t, "", handshake(exchange{"PSYNC ? -1", "+FULLRESYNC id 0\r\n" + transfer})...)
		c, _, _, err := d.psync(t.Context(), addr, noPosition)
		if err != nil {
			t.Fatal(err)
		}
		rest, err := c.snapshot(readFile)
		if (err == nil) != valid {
			t.Errorf("%q: got error %v, want valid = %v", transfer, err, valid)
		} else if valid {
			if got, _ := io.ReadAll(rest); string(got) != "stream" {
				t.Errorf("%q: the stream starts with %q", transfer, got)
			}
		}
		c.close()
	}
}

func TestParseURL(t *testing.T) {
	for in, want := range map[string]string{
		"redis://host": "host:6379", "rediss://u:p@[::1]:7000/0": "[::1]:7000",
		"host:6379": "", "redis://host/1": "", "redis://host:65536": "", "redis://host?db=1": "", "redis://": "",
	} {
		if u, err := ParseURL(in); (err != nil) != (want == "") || err == nil && u.Host != want {
			t.Errorf("ParseURL(%q) = %v, %v, want host %q", in, u, err, want)
		}
	}
}

func TestPasswordMustBeEncoded(t *testing.T) {
	for _, password := range []string{"p@ss/w#rd", "p@ss#rd", "12#34", "12/34", "a?b", "100%", "a b", "a[b", "ä"} {
		if u, err := ParseURL("redis://user:" + password + "@host"); !errors.Is(err, errUnencodedCredentials) {
			t.Errorf("%q: got %v and error %v", password, u, err)
		}
		credentials := url.UserPassword("user", password).String()
		if u, err := ParseURL("redis://" + credentials + "@host"); err != nil || u.User.String() != credentials {
			t.Errorf("%q: got %v and error %v", credentials, u, err)
		}
	}
}
