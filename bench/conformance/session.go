package conformance

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"sort"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/troupedb/troupe/gateway/resp/client"
)

const (
	replyTimeout      = 30 * time.Second       // a reply that takes longer is reported as missing
	blockTimeout      = 500 * time.Millisecond // how long an async step waits for its client to block
	disconnectTimeout = 200 * time.Millisecond // how long to wait for the previous case's connections to close
	pendingWait       = 20 * time.Millisecond  // how long a pending step waits for a reply
	pollInterval      = time.Millisecond
	maxScanCalls      = 100_000 // limit for a scan whose cursor never returns to 0
)

// A session runs one case in one protocol, on its own connections.
type session struct {
	addr    string
	resp    int
	clients map[int]*client.Conn
	control *client.Conn
	vars    map[string]string
	sentRaw bool // raw bytes were sent, so the final state of the connections is unknown
}

// These transcript markers identify a step that got no reply and a case that left a reply unread. They must never
// appear in a golden file.
const (
	noReply    = "(no reply"
	extraReply = "(an unread reply at the end of the case"
)

// runCase runs c against addr in the given protocol and returns the normalized reply of every step. It skips the
// remaining steps after a missing reply.
func runCase(addr string, resp int, c *Case) ([]string, error) {
	s := &session{addr: addr, resp: resp, clients: map[int]*client.Conn{}, vars: map[string]string{}}
	defer s.close()
	if err := s.reset(); err != nil {
		return nil, fmt.Errorf("reset: %w", err)
	}
	out := make([]string, 0, len(c.Steps))
	for _, step := range c.Steps {
		text, err := s.step(step)
		if err != nil {
			out = append(out, noReply+": "+err.Error()+")")
			return out, nil
		}
		out = append(out, text)
	}
	if extra := s.extraReplies(); extra != "" && len(out) > 0 {
		out[len(out)-1] += "\n" + extraReply + ": " + extra + ")"
	}
	return out, nil
}

func (s *session) close() {
	for _, c := range s.clients {
		_ = c.Close()
	}
	if s.control != nil {
		_ = s.control.Close()
	}
}

// reset waits up to disconnectTimeout for the previous case's connections to close, and then flushes the server.
func (s *session) reset() error {
	for end := time.Now().Add(disconnectTimeout); ; time.Sleep(pollInterval) {
		n, err := s.clientsInfo("connected_clients")
		if err != nil {
			return err
		}
		if n <= 1 || time.Now().After(end) {
			break
		}
	}
	for _, cmd := range [][]string{{"FLUSHALL"}, {"SCRIPT", "FLUSH"}, {"FUNCTION", "FLUSH"}} {
		v, err := s.control.Do(replyTimeout, cmd...)
		if err != nil {
			return err
		}
		if bytes.HasPrefix(v.Text, []byte("NOAUTH")) {
			return s.clearPassword()
		}
	}
	return nil
}

// casePassword is the only password that cases set. A case that aborts may leave the server requiring it.
const casePassword = "secret"

func (s *session) clearPassword() error {
	for _, cmd := range [][]string{{"AUTH", casePassword}, {"CONFIG", "SET", "requirepass", ""}, {"FLUSHALL"}} {
		v, err := s.control.Do(replyTimeout, cmd...)
		if err == nil && v.Kind == client.Error {
			err = fmt.Errorf("%s replied %s", cmd[0], v.Format())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// client returns connection n. On first use it connects and switches to the case's protocol.
func (s *session) client(n int) (*client.Conn, error) {
	if c := s.clients[n]; c != nil {
		return c, nil
	}
	c, err := client.Dial(s.addr, replyTimeout)
	if err != nil {
		return nil, err
	}
	s.clients[n] = c
	if s.resp == 3 {
		v, err := c.Do(replyTimeout, "HELLO", "3")
		if err != nil {
			return nil, err
		}
		if v.Kind != client.Map {
			return nil, fmt.Errorf("HELLO 3 replied %s", v.Format())
		}
	}
	return c, nil
}

func (s *session) step(st *Step) (string, error) {
	if st.Op == OpSleep {
		time.Sleep(st.Sleep)
		return "", nil
	}
	c, err := s.client(st.Client)
	if err != nil {
		return "", err
	}
	switch st.Op {
	case OpRead:
		return s.readReplies(c, st)
	case OpPending:
		if c.Ready(pendingWait) {
			return "(a reply)", nil
		}
		return "(nothing)", nil
	case OpRaw:
		s.sentRaw = true
		args, err := s.expandArgs(st.Args)
		if err != nil {
			return "", err
		}
		return "", ignoreClosed(c.SendRaw(bytes.Join(args, nil)))
	case OpSend, OpAsync:
		return "", s.send(c, st)
	}
	return s.command(c, st)
}

func (s *session) readReplies(c *client.Conn, st *Step) (string, error) {
	var out []string
	for range st.Count {
		text, err := s.readOne(c, st)
		if err != nil {
			return "", err
		}
		out = append(out, text)
	}
	if st.Normalize.unordered {
		sort.Strings(out)
	}
	return strings.Join(out, "\n"), nil
}

func (s *session) readOne(c *client.Conn, st *Step) (string, error) {
	v, err := c.Read(replyTimeout)
	if isClosed(err) {
		return "(closed)", nil
	}
	if err != nil {
		return "", err
	}
	if name := st.Normalize.capture; name != "" {
		s.vars[name] = string(v.Text)
		v = masked(v)
	}
	return st.Normalize.render(v), nil
}

// send writes a command. For an async step, it then waits until INFO reports one more blocked client or a reply
// arrives.
func (s *session) send(c *client.Conn, st *Step) error {
	args, err := s.expandArgs(st.Args)
	if err != nil || st.Op == OpSend {
		return errors.Join(err, c.Send(args...))
	}
	before, err := s.clientsInfo("blocked_clients")
	if err != nil {
		return err
	}
	if err := c.Send(args...); err != nil {
		return err
	}
	for end := time.Now().Add(blockTimeout); time.Now().Before(end); {
		if c.Ready(pollInterval) {
			return nil
		}
		if n, err := s.clientsInfo("blocked_clients"); err != nil || n > before {
			return err
		}
	}
	return nil
}

func (s *session) command(c *client.Conn, st *Step) (string, error) {
	if st.Normalize.scanall {
		return s.scanAll(c, st)
	}
	text := ""
	for i := range max(1, st.Repeat) {
		args, err := s.expandArgs(st.Args)
		if err != nil {
			return "", err
		}
		if st.Repeat > 0 {
			for j := range args {
				args[j] = bytes.ReplaceAll(args[j], []byte("{i}"), []byte(strconv.Itoa(i)))
			}
		}
		if err := ignoreClosed(c.Send(args...)); err != nil {
			return "", err
		}
		if text, err = s.readOne(c, st); err != nil {
			return "", err
		}
	}
	return text, nil
}

func (s *session) expandArgs(toks []token) ([][]byte, error) {
	var out [][]byte
	for _, t := range toks {
		expanded, err := expand(t, s.vars)
		if err != nil {
			return nil, err
		}
		for _, w := range expanded {
			out = append(out, []byte(w))
		}
	}
	return out, nil
}

// scanAll iterates a SCAN-like command until cursor 0 and renders the distinct elements in sorted order. For HSCAN and
// ZSCAN, the elements are pairs.
func (s *session) scanAll(c *client.Conn, st *Step) (string, error) {
	args, err := s.expandArgs(st.Args)
	if err != nil {
		return "", err
	}
	name := strings.ToUpper(string(args[0]))
	cursorIndex, width := 2, 1
	switch name {
	case "SCAN", "CLUSTERSCAN":
		cursorIndex = 1
	case "HSCAN", "ZSCAN":
		width = 2
	}
	found := map[string]bool{}
	for range maxScanCalls {
		if err := c.Send(args...); err != nil {
			return "", err
		}
		v, err := c.Read(replyTimeout)
		if err != nil {
			return "", err
		}
		if len(v.Elems) != 2 || !v.Elems[1].IsAggregate() {
			return v.Format(), nil
		}
		elems := v.Elems[1].Elems
		for i := 0; i+width <= len(elems); i += width {
			text := elems[i].Format()
			if width == 2 {
				text += " => " + elems[i+1].Format()
			}
			found[text] = true
		}
		args[cursorIndex] = v.Elems[0].Text
		if string(args[cursorIndex]) == "0" {
			return renderScanned(found), nil
		}
	}
	return "", errors.New("the cursor never returned to 0")
}

func renderScanned(found map[string]bool) string {
	out := make([]string, 0, len(found))
	for text := range found {
		out = append(out, "  "+text)
	}
	sort.Strings(out)
	return strings.Join(append([]string{fmt.Sprintf("scanned %d", len(out))}, out...), "\n")
}

// extraReplies describes an unread reply, or returns "" if there is none. It sends PING on each connection and checks
// that the next reply belongs to that PING.
func (s *session) extraReplies() string {
	if s.sentRaw {
		return ""
	}
	nonce := "end-of-case"
	for n, c := range s.clients {
		if c.Send([]byte("PING"), []byte(nonce)) != nil {
			continue
		}
		v, err := c.Read(replyTimeout)
		if err != nil {
			continue // the connection is closed or blocked, or has replies turned off
		}
		text := v.Format()
		if !strings.Contains(text, nonce) && text != "+QUEUED" && v.Kind != client.Error {
			return fmt.Sprintf("@%d %s", n, text)
		}
	}
	return ""
}

var infoField = map[string]*regexp.Regexp{
	"connected_clients": regexp.MustCompile(`(?m)^connected_clients:(\d+)`),
	"blocked_clients":   regexp.MustCompile(`(?m)^blocked_clients:(\d+)`),
}

// clientsInfo reads a numeric field of INFO clients on the control connection. It reconnects if a case killed that
// connection.
func (s *session) clientsInfo(field string) (int, error) {
	var v client.Value
	err := errors.New("no control connection")
	for attempt := 0; err != nil && attempt < 2; attempt++ {
		if s.control == nil {
			if s.control, err = client.Dial(s.addr, replyTimeout); err != nil {
				return 0, err
			}
		}
		if v, err = s.control.Do(replyTimeout, "INFO", "clients"); err != nil {
			_ = s.control.Close()
			s.control = nil
		}
	}
	if err != nil {
		return 0, err
	}
	m := infoField[field].FindSubmatch(v.Text)
	if m == nil {
		return 0, nil // the target lacks the field, so an async step waits for the full blockTimeout
	}
	return strconv.Atoi(string(m[1]))
}

// isClosed reports whether err means that the server closed the connection. A truncated reply (io.ErrUnexpectedEOF)
// does not count.
func isClosed(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// ignoreClosed ignores a write error caused by a closed connection, because the next read reports it.
func ignoreClosed(err error) error {
	if isClosed(err) {
		return nil
	}
	return err
}
