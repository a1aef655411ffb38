package main

import (
	"cmp"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/gateway/client"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/suggest"
)

// Waits for a node: to take a connection, and to answer, for which it may have to
// wait for the election of a catalog's leader.
const (
	dialTimeout  = 3 * time.Second
	replyTimeout = 20 * time.Second
)

// remote is a node that the command line talks to. It connects when it is first
// asked, and again after the connection was lost.
type nodeClient struct {
	host       string
	port       int
	user, pass string
	socket     string
	tls        clientTLS
	conn       *client.Conn
}

// addFlags adds the flags that say where the node is, and how to log in.
func (r *nodeClient) addFlags(f *pflag.FlagSet) {
	f.StringVar(&r.host, "host", "127.0.0.1", "`address` of a node")
	f.IntVar(&r.port, "port", 6379, "`port` of that node")
	f.StringVar(&r.socket, "socket", "", "`path` of its Unix socket, in place of --host and --port")
	f.StringVar(&r.user, "user", "", "`name` of the user to log in as (default)")
	f.StringVar(&r.pass, "pass", "", "`password` of that user, or of the cluster (requirepass)")
	addAskPass(f)
	setSection(f, "The node that is asked", "host", "port", "socket", "user", "pass", "askpass")
	r.tls.addFlags(f)
}

func (r *nodeClient) addr() string {
	return cmp.Or(r.socket, net.JoinHostPort(r.host, strconv.Itoa(r.port)))
}

func (r *nodeClient) close() {
	if r.conn != nil {
		_ = r.conn.Close() // nothing is unsent
		r.conn = nil
	}
}

// ask sends a command and returns the text of its reply.
func (r *nodeClient) call(args ...string) (string, error) {
	if r.conn == nil {
		if err := r.connect(); err != nil {
			return "", err
		}
	}
	return r.do(args...)
}

// dial opens a connection to the node that is not logged in.
func (r *nodeClient) dial() (c net.Conn, err error) {
	config, err := r.tls.config()
	switch d := (&net.Dialer{Timeout: dialTimeout}); {
	case err != nil:
		return nil, err
	case r.socket != "":
		c, err = d.Dial("unix", r.socket)
	case config != nil:
		c, err = tls.DialWithDialer(d, "tcp", r.addr(), config)
	default:
		c, err = d.Dial("tcp", r.addr())
	}
	var untrusted *tls.CertificateVerificationError
	switch {
	case errors.As(err, &untrusted):
		return nil, fmt.Errorf("the node at %s is not trusted (%w): check --cacert or --tls-dir, and --host", r.addr(), untrusted.Err)
	case errors.Is(err, syscall.ECONNREFUSED):
		return nil, fmt.Errorf("no node answers at %s: start one with `troupe`, or name another with --host and --port", r.addr())
	case err != nil:
		return nil, fmt.Errorf("no node answers at %s (%w): is --host right, and can it be reached from here?", r.addr(), err)
	}
	return c, nil
}

func (r *nodeClient) connect() error {
	c, err := r.dial()
	if err != nil {
		return err
	}
	r.conn = client.NewConn(c)
	switch {
	case r.user != "":
		_, err = r.do("AUTH", r.user, r.pass)
	case r.pass != "":
		_, err = r.do("AUTH", r.pass)
	}
	if err != nil {
		r.close()
	}
	return err
}

func (r *nodeClient) do(args ...string) (string, error) {
	v, err := r.conn.Do(replyTimeout, args...)
	var timeout net.Error
	switch {
	case errors.As(err, &timeout) && timeout.Timeout():
		r.close()
		return "", fmt.Errorf("the node at %s has not answered within %v: ask another with --host and --port", r.addr(), replyTimeout)
	case err != nil && strings.Contains(err.Error(), "remote error: tls"):
		r.close()
		return "", fmt.Errorf("the node at %s wants a client's certificate (%w): give one with --tls-dir, or --cert and --key", r.addr(), err)
	case err != nil:
		r.close()
		return "", fmt.Errorf("the node at %s has ended the connection (%w): ask another with --host and --port", r.addr(), err)
	case v.Kind == client.Error:
		return "", r.explainError(suggest.Strip(string(v.Text)))
	}
	return string(v.Text), nil
}

// refused says what an error of the node means for who typed the command.
func (r *nodeClient) explainError(text string) error {
	code, rest, _ := strings.Cut(text, " ")
	switch {
	case code == "NOAUTH":
		return fmt.Errorf("the node at %s wants a password: give it with --pass, or in TROUPE_PASS", r.addr())
	case code == "WRONGPASS", strings.Contains(text, "AUTH <password> called without any password"):
		return fmt.Errorf("the node at %s does not take this password: %s", r.addr(), rest)
	case strings.Contains(rest, "speaks TLS"):
		return fmt.Errorf("the node at %s speaks TLS: give --tls-dir, or --tls and its files", r.addr())
	case code == "NOPERM":
		return fmt.Errorf("%s: log in as another one with --user and --pass", rest)
	case strings.HasPrefix(rest, "unknown command"):
		return fmt.Errorf("what answers at %s is no node of Troupe: name one with --host and --port", r.addr())
	case code == "ERR":
		return errors.New(rest)
	}
	return errors.New(text)
}

func (r *nodeClient) status() (*session.ClusterStatus, error) {
	text, err := r.call("TROUPE", "STATUS")
	if err != nil {
		return nil, err
	}
	st := &session.ClusterStatus{}
	if err := json.Unmarshal([]byte(text), st); err != nil {
		return nil, fmt.Errorf("the node at %s speaks of its cluster in a way that this program does not know (%w): are both of one version?", r.addr(), err)
	}
	return st, nil
}
