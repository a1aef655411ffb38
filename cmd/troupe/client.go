package main

import (
	"cmp"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/gateway/client"
	"github.com/troupedb/troupe/gateway/control"
	"github.com/troupedb/troupe/gateway/suggest"
)

// Timeouts for connecting to a node and for receiving its reply. replyTimeout is long because a reply may have to wait
// for a catalog leader election.
const (
	dialTimeout  = 3 * time.Second
	replyTimeout = 20 * time.Second
)

// nodeClient is the CLI's connection to a node. It connects on first use, and reconnects if the connection is lost.
type nodeClient struct {
	host       string
	port       int
	user, pass string
	passFile   fmt.Stringer // the value of --pass-file; may be nil
	socket     string
	tls        clientTLS
	conn       *client.Conn
	deadline   time.Time // if set, no call waits much longer for its reply
	// extraReplyTime is added to replyTimeout, for a command that is known to take long.
	extraReplyTime time.Duration
}

// unavailableError is the error of a node that cannot be reached or is still starting. Unlike a wrong password, for
// example, that can pass by itself.
type unavailableError struct{ err error }

func (e unavailableError) Error() string { return e.err.Error() }

func (e unavailableError) Unwrap() error { return e.err }

// addFlags adds the connection and authentication flags.
func (n *nodeClient) addFlags(f *pflag.FlagSet) {
	addConnectionFlags(f, &n.host, &n.port, &n.user, &n.pass)
	n.passFile = f.Lookup("pass-file").Value
	f.StringVarP(&n.socket, "socket", "s", "", "`path` of the node's Unix socket, instead of --host and --port")
	setSection(f, "Connection", "socket")
	n.tls.addFlags(f)
}

func (n *nodeClient) addr() string {
	return cmp.Or(n.socket, net.JoinHostPort(n.host, strconv.Itoa(n.port)))
}

func (n *nodeClient) close() {
	if n.conn != nil {
		_ = n.conn.Close() // no writes are pending
		n.conn = nil
	}
}

// call sends a command, connecting first if necessary, and returns the text of the reply.
func (n *nodeClient) call(args ...string) (string, error) {
	v, err := n.query(args...)
	return string(v.Text), err
}

// query is like call, but returns the whole reply.
func (n *nodeClient) query(args ...string) (client.Value, error) {
	if n.conn == nil {
		if err := n.connect(); err != nil {
			return client.Value{}, err
		}
	}
	return n.do(args...)
}

// dial opens an unauthenticated connection to the node.
func (n *nodeClient) dial() (c net.Conn, err error) {
	config, err := n.tls.config()
	switch d := (&net.Dialer{Timeout: dialTimeout}); {
	case err != nil:
		return nil, err
	case n.socket != "":
		c, err = d.Dial("unix", n.socket)
	case config != nil:
		c, err = tls.DialWithDialer(d, "tcp", n.addr(), config)
	default:
		c, err = d.Dial("tcp", n.addr())
	}
	var verifyErr *tls.CertificateVerificationError
	switch {
	case errors.As(err, &verifyErr):
		return nil, fmt.Errorf("the certificate of the node at %s is not trusted (%w); check --cacert or --tls-dir, "+
			"and --host", n.addr(), verifyErr.Err)
	case isTLSAlert(err): // With TLS 1.3, the alert arrives only with the first reply.
		return nil, n.tls.explainRejection(n.addr(), err)
	case errors.Is(err, syscall.ECONNREFUSED):
		return nil, unavailableError{fmt.Errorf("no node is listening at %s; start that node, or select another "+
			"with --host and --port", n.addr())}
	case err != nil:
		return nil, unavailableError{
			fmt.Errorf("cannot connect to %s (%w); check --host and the network", n.addr(), err),
		}
	}
	return c, nil
}

// connect connects and logs in. It reads --pass-file each time, so that a long-running command follows a rotation.
func (n *nodeClient) connect() (err error) {
	if n.passFile != nil && n.passFile.String() != "" {
		if n.pass, err = readSecretFile(n.passFile.String()); err != nil {
			return fmt.Errorf("--pass-file: %w", err)
		}
	}
	c, err := n.dial()
	if err != nil {
		return err
	}
	n.conn = client.NewConn(c)
	switch {
	case n.user != "":
		_, err = n.do("AUTH", n.user, n.pass)
	case n.pass != "" && n.pass == os.Getenv(redisCLIAuthEnv):
		// The variable may be meant for another server. This form also succeeds if the node has no password.
		_, err = n.do("AUTH", "default", n.pass)
	case n.pass != "":
		_, err = n.do("AUTH", n.pass)
	}
	if err != nil {
		n.close()
	}
	return err
}

func (n *nodeClient) do(args ...string) (client.Value, error) {
	limit := replyTimeout + n.extraReplyTime
	if !n.deadline.IsZero() {
		limit = min(limit, max(dialTimeout, time.Until(n.deadline).Round(time.Second)))
	}
	v, err := n.conn.Do(limit, args...)
	var timeout net.Error
	switch {
	case errors.As(err, &timeout) && timeout.Timeout():
		n.close()
		return client.Value{}, unavailableError{fmt.Errorf(
			"the node at %s did not reply within %v; try another with --host and --port", n.addr(), limit)}
	case isTLSAlert(err):
		n.close()
		return client.Value{}, n.tls.explainRejection(n.addr(), err)
	case err != nil:
		n.close()
		return client.Value{}, unavailableError{fmt.Errorf(
			"the node at %s closed the connection (%w); try another with --host and --port", n.addr(), err)}
	case v.Kind == client.Error && strings.HasPrefix(string(v.Text), "LOADING "):
		return client.Value{}, unavailableError{errors.New(suggest.StripLogin(string(v.Text)))}
	case v.Kind == client.Error:
		return client.Value{}, n.explainError(suggest.Strip(string(v.Text)))
	}
	return v, nil
}

// explainError translates an error reply into advice for the command-line user.
func (n *nodeClient) explainError(text string) error {
	code, rest, _ := strings.Cut(text, " ")
	switch {
	case code == "NOAUTH":
		return fmt.Errorf("the node at %s requires a password; set --pass or TROUPE_PASS", n.addr())
	case code == "WRONGPASS", strings.Contains(text, "AUTH <password> called without any password"):
		return fmt.Errorf("the node at %s rejected the password: %s", n.addr(), rest)
	case strings.Contains(rest, "port requires TLS"):
		return fmt.Errorf("the node at %s requires TLS; set --tls-dir, or --tls and the certificate flags", n.addr())
	case code == "NOPERM":
		return fmt.Errorf("%s; log in as another user with --user and --pass", rest)
	case strings.HasPrefix(rest, "unknown command"):
		return fmt.Errorf("the server at %s is not a Troupe node; check --host and --port", n.addr())
	case code == "ERR":
		return errors.New(rest)
	}
	return errors.New(text)
}

func (n *nodeClient) status() (*control.ClusterStatus, error) {
	text, err := n.call("TROUPE", "STATUS")
	if err != nil {
		return nil, err
	}
	st := &control.ClusterStatus{}
	if err := json.Unmarshal([]byte(text), st); err != nil {
		return nil, fmt.Errorf("cannot parse the status from the node at %s (%w); check that this program and the "+
			"node are the same version", n.addr(), err)
	}
	return st, nil
}

// keyPatternSearchTime is how long the two searches for matching keys can delay the reply to a change.
const keyPatternSearchTime = 2 * catalog.PatternChangeTimeout * time.Millisecond
