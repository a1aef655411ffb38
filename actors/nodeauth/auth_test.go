package nodeauth

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

func newServer(secret Secret, purpose Purpose, name string) *Server {
	return &Server{Secret: secret, Purpose: purpose, IsRecipient: func(r string) bool { return r == name }}
}

// socketPair returns the two ends of a TCP connection.
func socketPair(t *testing.T) (client, server net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if client, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if server, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close(); server.Close() })
	return client, server
}

// acceptAsync calls Accept in the background and returns a channel that receives its result.
func acceptAsync(t *testing.T, s *Server, conn net.Conn) <-chan error {
	result := make(chan error, 1)
	go func() { result <- s.Accept(t.Context(), conn) }()
	return result
}

// recorder records everything that is written to a connection.
type recorder struct {
	net.Conn
	written []byte
}

func (r *recorder) Write(b []byte) (int, error) {
	r.written = append(r.written, b...)
	return r.Conn.Write(b)
}

func TestHandshake(t *testing.T) {
	ours, theirs := secretOf(Generate()), secretOf(Generate())
	for name, c := range map[string]struct {
		server *Server
		want   error
	}{
		"same secret":               {newServer(ours, Peer, "b"), nil},
		"different secret":          {newServer(theirs, Peer, "b"), ErrMismatch},
		"no secret":                 {newServer(Secret{}, Peer, "b"), ErrMismatch},
		"relayed to another port":   {newServer(ours, Control, "b"), ErrMismatch},
		"relayed to the wrong node": {newServer(ours, Peer, "c"), ErrWrongRecipient},
	} {
		client, server := socketPair(t)
		accepted := acceptAsync(t, c.server, server)
		clientErr := ours.Connect(t.Context(), client, Peer, "b")
		if serverErr := <-accepted; !errors.Is(clientErr, c.want) || !errors.Is(serverErr, c.want) {
			t.Errorf("%s: client %v, server %v, want %v", name, clientErr, serverErr, c.want)
		}
	}
}

func TestReplayIsRefused(t *testing.T) {
	secret := secretOf(Generate())
	s := newServer(secret, Peer, "b")
	clientConn, serverConn := socketPair(t)
	client, server := &recorder{Conn: clientConn}, &recorder{Conn: serverConn}
	accepted := acceptAsync(t, s, server)
	if err := errors.Join(secret.Connect(t.Context(), client, Peer, "b"), <-accepted); err != nil {
		t.Fatal(err)
	}
	for _, wire := range [][]byte{client.written, server.written} {
		if bytes.Contains(wire, []byte(secret.values()[0])) || bytes.Contains(wire, secret.Key(Peer)) {
			t.Error("the secret was sent over the connection")
		}
	}
	clientConn, serverConn = socketPair(t)
	_, _ = clientConn.Write(client.written)
	if err := s.Accept(t.Context(), serverConn); !errors.Is(err, ErrMismatch) {
		t.Errorf("replaying the client: %v", err)
	}
	clientConn, serverConn = socketPair(t)
	_, _ = serverConn.Write(server.written)
	if err := secret.Connect(t.Context(), clientConn, Peer, "b"); !errors.Is(err, ErrMismatch) {
		t.Errorf("replaying the server: %v", err)
	}
}

// TestReflectionIsRefused verifies that a server without the secret cannot authenticate by echoing the client's own
// nonce and proof.
func TestReflectionIsRefused(t *testing.T) {
	client, server := socketPair(t)
	go func() {
		_, _ = io.CopyN(server, server, int64(len(magic)+nonceSize))
		request := make([]byte, 2+32)
		_, _ = io.ReadFull(server, request)
		_, _ = server.Write(append([]byte{statusAccepted}, request[2:]...))
	}()
	if err := (Secret{}).Connect(t.Context(), client, Gossip, ""); !errors.Is(err, ErrMismatch) {
		t.Errorf("got %v, want ErrMismatch", err)
	}
}

// TestRelayBetweenTLSSessionsIsRefused verifies that an attacker cannot relay the handshake between two TLS sessions,
// even if both sides accept the attacker's certificate.
func TestRelayBetweenTLSSessionsIsRefused(t *testing.T) {
	web := httptest.NewTLSServer(nil) // used only for its certificate
	web.Close()
	session := func() (client, server net.Conn) {
		client, server = socketPair(t)
		return tls.Client(client, &tls.Config{InsecureSkipVerify: true}), tls.Server(server, web.TLS)
	}
	client, in := session()
	out, server := session()
	go func() { _, _ = io.Copy(out, in) }()
	go func() { _, _ = io.Copy(in, out) }()
	accepted := acceptAsync(t, newServer(Secret{}, Peer, "b"), server)
	clientErr := Secret{}.Connect(t.Context(), client, Peer, "b")
	if serverErr := <-accepted; !errors.Is(clientErr, ErrMismatch) || !errors.Is(serverErr, ErrMismatch) {
		t.Errorf("client %v, server %v, want ErrMismatch", clientErr, serverErr)
	}
}

func TestIdleConnectionsDoNotLockNodesOut(t *testing.T) {
	s := newServer(Secret{}, Peer, "b")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	results := make(chan error, MaxPending()+1)
	for range MaxPending() + 1 {
		_, idle := net.Pipe()
		go func() { results <- s.Accept(ctx, idle) }()
	}
	if err := <-results; !errors.Is(err, errEvicted) {
		t.Errorf("first finished handshake: got %v, want errEvicted", err)
	}
	client, server := socketPair(t)
	accepted := acceptAsync(t, s, server)
	if err := errors.Join(Secret{}.Connect(t.Context(), client, Peer, "b"), <-accepted); err != nil {
		t.Error(err)
	}
}

func TestConcurrentDefaultCreatesOneSecret(t *testing.T) {
	home := t.TempDir()
	secrets := make([]Secret, 8)
	var nodes sync.WaitGroup
	for i := range secrets {
		nodes.Go(func() {
			var err error
			if secrets[i], err = Default(home, ""); err != nil {
				t.Error(err)
			}
		})
	}
	nodes.Wait()
	for _, s := range secrets {
		if !s.Equal(secrets[0]) || s.Equal(Secret{}) {
			t.Fatal("the nodes have different secrets")
		}
	}
	files, _ := os.ReadDir(filepath.Join(home, ".troupe"))
	if info, err := os.Stat(secrets[0].file); err != nil || info.Mode() != 0o600 || len(files) != 1 {
		t.Errorf("got files %v, %v; want one file with mode 0600", files, err)
	}
	if text := fmt.Sprintf("%v %+v %v", secrets[0], secrets[0], secrets[0].Mismatch()); strings.Contains(text,
		secrets[0].values()[0]) {
		t.Errorf("formatted output reveals the secret: %s", text)
	}
}

func TestDefaultWithoutHome(t *testing.T) {
	unwritable := t.TempDir() // Permissions would not stop root, so block .troupe with a regular file instead.
	if err := os.WriteFile(filepath.Join(unwritable, ".troupe"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, home := range []string{"", filepath.Join(unwritable, "missing"), unwritable} {
		if _, err := Default(home, ""); err == nil || !strings.Contains(err.Error(), "--cluster-secret-file") {
			t.Errorf("home %q and no data directory: %v", home, err)
		}
		dir := filepath.Join(t.TempDir(), "data")
		first, err := Default(home, dir)
		if err != nil || first.file != filepath.Join(dir, FileName) {
			t.Errorf("home %q: %v, %v", home, first, err)
		}
		if later, err := Default(t.TempDir(), dir); err != nil || !later.Equal(first) {
			t.Errorf("the secret changed after the user got a home directory: %v, %v", later, err)
		}
	}
}

func TestUnsafeFilesAreRefused(t *testing.T) {
	for _, c := range []struct {
		text string
		mode os.FileMode
		want string
	}{
		{Generate(), 0o644, "chmod 600"},
		{Generate(), 0o640, "chmod 600"},
		{Generate(), 0o602, "chmod 600"},
		{"", 0o600, "16 to"},
		{strings.Repeat("x", 3*maxSecretLength), 0o600, "16 to"},
	} {
		dir := t.TempDir()
		path := filepath.Join(dir, FileName)
		if err := errors.Join(os.WriteFile(path, []byte(c.text), 0o600), os.Chmod(path, c.mode)); err != nil {
			t.Fatal(err)
		}
		if _, err := Default(t.TempDir(), dir); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%d bytes with mode %o: got %v, want %q", len(c.text), c.mode, err, c.want)
		}
	}
}

func secretOf(values ...string) Secret { return Secret{shared: &sharedValues{values: values}} }

// Two nodes can connect exactly if they are at most one step of a rotation apart.
func TestRotation(t *testing.T) {
	steps := []Secret{secretOf("old"), secretOf("old", "new"), secretOf("new", "old"), secretOf("new")}
	running := secretOf("old")
	s := newServer(running, Peer, "b")
	for i, step := range steps {
		running.Adopt(step)
		for j, other := range steps {
			client, server := socketPair(t)
			accepted := acceptAsync(t, s, server)
			err := errors.Join(other.Connect(t.Context(), client, Peer, "b"), <-accepted)
			if adjacent := max(i-j, j-i) <= 1; adjacent != (err == nil) {
				t.Errorf("server at step %d, client at step %d: %v", i, j, err)
			}
		}
	}
}

// A secret that is only on disk passes a FileCheck, but never yields a connection.
func TestFileCheckGrantsNoAccess(t *testing.T) {
	inUse, onDisk := secretOf(Generate()), secretOf(Generate())
	inUse.reread = func() (Secret, error) { return onDisk, nil }
	for i, c := range []struct {
		secret  Secret
		purpose Purpose
		want    error
	}{{onDisk, FileCheck, nil}, {onDisk, Peer, ErrMismatch}, {inUse, FileCheck, ErrMismatch}} {
		client, server := socketPair(t)
		accepted := acceptAsync(t, newServer(inUse, Peer, "b"), server)
		clientErr := c.secret.Connect(t.Context(), client, c.purpose, "b")
		if serverErr := <-accepted; !errors.Is(clientErr, c.want) || serverErr == nil {
			t.Errorf("case %d: client %v, server %v", i, clientErr, serverErr)
		}
	}
}
