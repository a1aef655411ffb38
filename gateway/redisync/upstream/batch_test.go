package upstream

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/reply"
)

// encodeCommands returns the RESP encoding of a semicolon-separated list of commands.
func encodeCommands(commands string) string {
	var b []byte
	for command := range bytes.SplitSeq([]byte(commands), []byte(";")) {
		if args := bytes.Fields(command); len(args) > 0 {
			b = feed.AppendCommand(b, string(args[0]), args[1:]...)
		}
	}
	return string(b)
}

// readBatches reads all of in. It returns the commands to apply, the stream offset reached, and the error that ended
// the input.
func readBatches(in io.Reader) (text string, offset int64, err error) {
	r := batchReader{in: in, missingDB: new(int64)}
	r.filter = func(args [][]byte) (bool, error) { return string(args[0]) != "PING", nil }
	for err == nil {
		var b *batch
		if b, err = r.next(); len(b.ends) > 0 {
			end := b.ends[len(b.ends)-1]
			text, offset = text+string(b.encoded[:end.size]), offset+end.offset
		}
	}
	return text, offset, err
}

func isFatal(err error) bool { return errors.As(err, &fatalError{}) }

func TestBatchReader(t *testing.T) {
	for _, tc := range []struct{ name, in, want string }{
		{"filtered commands", "SET a 1; PING; DEL a; PING", "SET a 1; DEL a"},
		{"transaction", "MULTI; SET a 1; SET b 2; EXEC", "SET a 1; SET b 2"},
		{"unused database", "SELECT 9999; FLUSHDB; PUBLISH c m; SELECT 1; DEL a", "PUBLISH c m; SELECT 1; DEL a"},
	} {
		in := encodeCommands(tc.in)
		for _, r := range []io.Reader{strings.NewReader(in), iotest.OneByteReader(strings.NewReader(in))} {
			text, offset, err := readBatches(r)
			if text != encodeCommands(tc.want) || offset != int64(len(in)) || !errors.Is(err, io.EOF) {
				t.Errorf("%s: got %q up to offset %d of %d (error %v)", tc.name, text, offset, len(in), err)
			}
		}
	}
}

// TestBrokenStream verifies that no part of an incomplete command or transaction is applied or acknowledged.
func TestBrokenStream(t *testing.T) {
	complete, transaction := encodeCommands("SET a 1"), encodeCommands("MULTI; SET b 2; EXEC")
	for n := 1; n < len(transaction); n++ {
		text, offset, err := readBatches(strings.NewReader(complete + transaction[:n]))
		if text != complete || offset != int64(len(complete)) || !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("cut after %q: got %q up to offset %d (error %v)", transaction[:n], text, offset, err)
		}
	}
}

func TestInvalidStreamIsFatal(t *testing.T) {
	for _, in := range []string{"SET a 1\r\n", "*1\r\n:1\r\n", encodeCommands("SELECT 9999; SET a 1")} {
		if text, _, err := readBatches(strings.NewReader(in)); text != "" || !isFatal(err) {
			t.Errorf("%q: got %q and error %v, want only a fatal error", in, text, err)
		}
	}
}

func TestClassifyError(t *testing.T) {
	for err, fatal := range map[error]bool{
		io.EOF:                                    false,
		reply.Error("CLUSTERDOWN no quorum"):      false,
		reply.Error(execAbortPrefix + "LOADING"):  false,
		reply.Error("WRONGTYPE wrong kind"):       true,
		reply.Error(execAbortPrefix + "OOM full"): true,
	} {
		if got := isFatal(classifyError(fmt.Errorf("SET failed: %w", err))); got != fatal {
			t.Errorf("%v: fatal = %v, want %v", err, got, fatal)
		}
	}
}
