package cli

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
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/suggest"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// Timeouts for connecting to a node and for receiving its reply. ReplyTimeout is long because a reply may have to wait
// for a catalog leader election.
const (
	dialTimeout  = 3 * time.Second
	ReplyTimeout = 20 * time.Second
)

// NodeClient is the CLI's connection to a node. It connects on first use, and reconnects if the connection is lost.
type NodeClient struct {
	Host       string
	Port       int
	User, Pass string
	passFile   fmt.Stringer // the value of --pass-file; may be nil
	socket     string
	tls        clientTLS
	Conn       *client.Conn // nil while the client is not connected
	Deadline   time.Time    // if set, no call waits much longer for its reply
	// ExtraReplyTime is added to ReplyTimeout, for a command that is known to take long.
	ExtraReplyTime time.Duration
}

// UnavailableError is the error of a node that cannot be reached or is still starting. Unlike a wrong password, for
// example, that can pass by itself.
type UnavailableError struct{ Err error }

func (e UnavailableError) Error() string { return e.Err.Error() }

func (e UnavailableError) Unwrap() error { return e.Err }

// AddFlags adds the connection and authentication flags.
func (n *NodeClient) AddFlags(f *pflag.FlagSet) {
	AddConnectionFlags(f, &n.Host, &n.Port, &n.User, &n.Pass)
	n.passFile = f.Lookup("pass-file").Value
	f.StringVarP(&n.socket, "socket", "s", "", "`path` of the node's Unix socket, instead of --host and --port")
	SetSection(f, "Connection", "socket")
	n.tls.addFlags(f)
}

// Addr returns the path of the node's socket, or else its host and port.
func (n *NodeClient) Addr() string {
	return cmp.Or(n.socket, net.JoinHostPort(n.Host, strconv.Itoa(n.Port)))
}

// Close closes the connection, if there is one. The next command reconnects.
func (n *NodeClient) Close() {
	if n.Conn != nil {
		_ = n.Conn.Close() // no writes are pending
		n.Conn = nil
	}
}

// Call sends a command, connecting first if necessary, and returns the text of the reply.
func (n *NodeClient) Call(args ...string) (string, error) {
	v, err := n.Query(args...)
	return string(v.Text), err
}

// Query is like Call, but returns the whole reply.
func (n *NodeClient) Query(args ...string) (client.Value, error) {
	if n.Conn == nil {
		if err := n.Connect(); err != nil {
			return client.Value{}, err
		}
	}
	return n.do(args...)
}

// Dial opens an unauthenticated connection to the node.
func (n *NodeClient) Dial() (c net.Conn, err error) {
	config, err := n.tls.config()
	switch d := (&net.Dialer{Timeout: dialTimeout}); {
	case err != nil:
		return nil, err
	case n.socket != "":
		c, err = d.Dial("unix", n.socket)
	case config != nil:
		c, err = tls.DialWithDialer(d, "tcp", n.Addr(), config)
	default:
		c, err = d.Dial("tcp", n.Addr())
	}
	var verifyErr *tls.CertificateVerificationError
	switch {
	case errors.As(err, &verifyErr):
		return nil, fmt.Errorf("the certificate of the node at %s is not trusted (%w); check --cacert or --tls-dir, "+
			"and --host", n.Addr(), verifyErr.Err)
	case isTLSAlert(err): // With TLS 1.3, the alert arrives only with the first reply.
		return nil, n.tls.explainRejection(n.Addr(), err)
	case errors.Is(err, syscall.ECONNREFUSED):
		return nil, UnavailableError{fmt.Errorf("no node is listening at %s; start that node, or select another "+
			"with --host and --port", n.Addr())}
	case err != nil:
		return nil, UnavailableError{
			fmt.Errorf("cannot connect to %s (%w); check --host and the network", n.Addr(), err),
		}
	}
	return c, nil
}

// Connect connects and logs in. It reads --pass-file each time, so that a long-running command follows a rotation.
func (n *NodeClient) Connect() (err error) {
	if n.passFile != nil && n.passFile.String() != "" {
		if n.Pass, err = ReadSecretFile(n.passFile.String()); err != nil {
			return fmt.Errorf("--pass-file: %w", err)
		}
	}
	c, err := n.Dial()
	if err != nil {
		return err
	}
	n.Conn = client.NewConn(c)
	switch {
	case n.User != "":
		_, err = n.do("AUTH", n.User, n.Pass)
	case n.Pass != "" && n.Pass == os.Getenv(redisCLIAuthEnv):
		// The variable may be meant for another server. This form also succeeds if the node has no password.
		_, err = n.do("AUTH", "default", n.Pass)
	case n.Pass != "":
		_, err = n.do("AUTH", n.Pass)
	}
	if err != nil {
		n.Close()
	}
	return err
}

func (n *NodeClient) do(args ...string) (client.Value, error) {
	limit := ReplyTimeout + n.ExtraReplyTime
	if !n.Deadline.IsZero() {
		limit = min(limit, max(dialTimeout, time.Until(n.Deadline).Round(time.Second)))
	}
	v, err := n.Conn.Do(limit, args...)
	var timeout net.Error
	switch {
	case errors.As(err, &timeout) && timeout.Timeout():
		n.Close()
		return client.Value{}, UnavailableError{fmt.Errorf(
			"the node at %s did not reply within %v; try another with --host and --port", n.Addr(), limit)}
	case isTLSAlert(err):
		n.Close()
		return client.Value{}, n.tls.explainRejection(n.Addr(), err)
	case err != nil:
		n.Close()
		return client.Value{}, UnavailableError{fmt.Errorf(
			"the node at %s closed the connection (%w); try another with --host and --port", n.Addr(), err)}
	case v.Kind == client.Error && strings.HasPrefix(string(v.Text), "LOADING "):
		return client.Value{}, UnavailableError{errors.New(suggest.StripLogin(string(v.Text)))}
	case v.Kind == client.Error:
		return client.Value{}, n.ExplainError(suggest.Strip(string(v.Text)))
	}
	return v, nil
}

// ExplainError translates an error reply into advice for the command-line user.
func (n *NodeClient) ExplainError(text string) error {
	code, rest, _ := strings.Cut(text, " ")
	switch {
	case code == "NOAUTH":
		return fmt.Errorf("the node at %s requires a password; set --pass or TROUPE_PASS", n.Addr())
	case code == "WRONGPASS", strings.Contains(text, "AUTH <password> called without any password"):
		return fmt.Errorf("the node at %s rejected the password: %s", n.Addr(), rest)
	case strings.Contains(rest, "port requires TLS"):
		return fmt.Errorf("the node at %s requires TLS; set --tls-dir, or --tls and the certificate flags", n.Addr())
	case code == "NOPERM":
		return fmt.Errorf("%s; log in as another user with --user and --pass", rest)
	case strings.HasPrefix(rest, "unknown command"):
		return fmt.Errorf("the server at %s is not a Troupe node; check --host and --port", n.Addr())
	case code == "ERR":
		return errors.New(rest)
	}
	return errors.New(text)
}

// Status returns the cluster's status as the node sees it.
func (n *NodeClient) Status() (*control.ClusterStatus, error) {
	text, err := n.Call("TROUPE", "STATUS")
	if err != nil {
		return nil, err
	}
	st := &control.ClusterStatus{}
	if err := json.Unmarshal([]byte(text), st); err != nil {
		return nil, fmt.Errorf("cannot parse the status from the node at %s (%w); check that this program and the "+
			"node are the same version", n.Addr(), err)
	}
	return st, nil
}

// KeyPatternSearchTime is how long the two searches for matching keys can delay the reply to a change.
const KeyPatternSearchTime = 2 * catalog.PatternChangeTimeout * time.Millisecond
