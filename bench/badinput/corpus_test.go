package badinput

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// TestCorpus runs the attacks in testdata. A corpus file has one step per line:
//
//	# text             is a comment
//	open               switches to a new connection
//	raw "BYTES"        sends bytes, written as a Go string
//	cmd ARG …          sends a command; a quoted argument is a Go string
//	fill N             sends the byte x N times
//	times N STEP       repeats a step N times
//	flood N STEP       sends a step N times in the background, for as long as the node accepts it
//	each STEP          sends every prefix of a raw step on its own connection, then closes it
//	slowly STEP        sends a raw step one byte at a time
//	read               reads a reply or EOF
//	error TEXT         reads a reply, which must be an error containing TEXT
//	reply TEXT         reads a reply, which must equal TEXT after its type byte
//	closed             reads until the node closes the connection
//	other ARG …        sends a command from another client and reads the reply
//	until TEXT ARG …   repeats a command from another client until the reply contains TEXT
//	half               closes the write side of the connection
//	kill               resets the connection
//
// Replies are read only by the steps that say so. An ARG of the form @N*TEXT is TEXT repeated N times.

func TestCorpus(t *testing.T) {
	slowtest.Skip(t)
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no corpus files: ", err)
	}
	n := startNode(t)
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			defer n.checkHealthy(t)
			s := &script{t: t, node: n, conn: n.newAttacker(t)}
			for i, line := range strings.Split(string(text), "\n") {
				s.line = i + 1
				s.step(strings.TrimSpace(line))
			}
			for _, a := range append(s.flooding, s.conn) {
				a.reset()
			}
			s.floods.Wait()
		})
	}
}

// script holds the state of a running corpus file.
type script struct {
	t    *testing.T
	node *node
	conn *attacker
	line int

	floods   sync.WaitGroup
	flooding []*attacker
}

func (s *script) fail(format string, args ...any) {
	s.t.Helper()
	s.t.Fatalf("line %d: "+format, append([]any{s.line}, args...)...)
}

func (s *script) step(line string) {
	verb, rest, _ := strings.Cut(line, " ")
	switch verb {
	case "", "#":
	case "open":
		s.conn = s.node.newAttacker(s.t)
	case "raw", "cmd", "fill":
		s.conn.send(s.payload(line))
	case "times":
		count, repeated, _ := strings.Cut(rest, " ")
		s.repeat(s.number(count), repeated)
	case "flood":
		count, repeated, _ := strings.Cut(rest, " ")
		a, b := s.conn, bytes.Repeat(s.payload(repeated), s.number(count))
		s.floods.Go(func() { _, _ = a.Write(b) }) // the write ends at the latest when the connection is closed
		s.flooding = append(s.flooding, a)
	case "each":
		b := s.payload(rest)
		for i := range b {
			a := s.node.newAttacker(s.t)
			a.send(b[:i])
			a.Close()
		}
	case "slowly":
		for _, b := range s.payload(rest) {
			s.conn.send([]byte{b})
		}
	case "other":
		s.node.do(s.t, splitArgs(s, rest)...)
	case "until":
		want, command, _ := strings.Cut(rest, " ")
		await(s.t, rest, func() bool {
			return bytes.Contains(s.node.do(s.t, splitArgs(s, command)...).Text, []byte(want))
		})
	case "half":
		s.conn.CloseWrite()
	case "kill":
		s.conn.reset()
	default:
		s.expectReply(verb, rest)
	}
}

// repeat runs a step n times. Steps that send bytes are combined into large writes.
func (s *script) repeat(n int, step string) {
	verb, _, _ := strings.Cut(step, " ")
	if verb != "raw" && verb != "cmd" {
		for range n {
			s.step(step)
		}
		return
	}
	const chunkSize = 256 << 10
	b := s.payload(step)
	perChunk := max(1, chunkSize/len(b))
	for ; n > 0; n -= perChunk {
		s.conn.send(bytes.Repeat(b, min(n, perChunk)))
	}
}

func (s *script) expectReply(verb, text string) {
	switch verb {
	case "closed":
		s.conn.drain("")
		return
	case "read", "error", "reply":
	default:
		s.fail("unknown step %q", verb)
	}
	line, err := s.conn.in.ReadString('\n')
	if errors.Is(err, os.ErrDeadlineExceeded) {
		s.fail("timed out waiting for a reply")
	} else if err != nil {
		s.conn.closed = true
		line = "(closed)"
	}
	line = strings.TrimSpace(line)
	switch {
	case verb == "error" && !(strings.HasPrefix(line, "-") && strings.Contains(line, text)):
		s.fail("got %q, want an error containing %q", line, text)
	case verb == "reply" && (line == "" || line[1:] != text):
		s.fail("got %q, want %q", line, text)
	}
}

// payload returns the bytes that a raw, fill or cmd step sends.
func (s *script) payload(step string) []byte {
	verb, rest, _ := strings.Cut(step, " ")
	switch verb {
	case "raw":
		text, err := strconv.Unquote(rest)
		if err != nil {
			s.fail("%s: %v", rest, err)
		}
		return []byte(text)
	case "fill":
		return bytes.Repeat([]byte{'x'}, s.number(rest))
	case "cmd":
		var args [][]byte
		for _, w := range splitArgs(s, rest) {
			args = append(args, []byte(w))
		}
		return client.Command(args...)
	}
	s.fail("step %q does not send anything", verb)
	return nil
}

func (s *script) number(text string) int {
	n, err := strconv.Atoi(text)
	if err != nil {
		s.fail("%v", err)
	}
	return n
}

// splitArgs splits a command into its arguments.
func splitArgs(s *script, line string) (list []string) {
	for line = strings.TrimSpace(line); line != ""; line = strings.TrimSpace(line) {
		if quoted, err := strconv.QuotedPrefix(line); err == nil {
			word, _ := strconv.Unquote(quoted)
			list, line = append(list, word), line[len(quoted):]
			continue
		}
		word, rest, _ := strings.Cut(line, " ")
		if count, text, ok := strings.Cut(word, "*"); ok && strings.HasPrefix(count, "@") {
			word = strings.Repeat(text, s.number(count[1:]))
		}
		list, line = append(list, word), rest
	}
	return list
}
