package upstream

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/node/version"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// noPosition is the position that requests a full sync. psync adds 1 to the offset, which gives PSYNC ? -1.
var noPosition = position{"?", -2}

// refusal matches the error from a server that does not support a command or forbids it. Other errors, such as
// LOADING, NOMASTERLINK or a failed background save, are temporary.
var refusal = regexp.MustCompile(`(?i)^NOPERM |^ERR .*(unknown command|unsupported|not ` +
	`(supported|allowed|available)|disabled)`)

// isRefusal reports whether err holds an error reply that matches refusal.
func isRefusal(err error) bool {
	errReply, ok := errors.AsType[reply.Error](err)
	return ok && refusal.MatchString(string(errReply))
}

var errNeedsPSYNC = errors.New("replication needs PSYNC and REPLCONF, so allow them on the source; `troupe import` " +
	"can do without them if the source is Redis or Valkey")

// psync connects to a master and requests its stream from a position. If the master cannot resume from there, full is
// true, and the master sends a snapshot as of the returned position.
func (d *dialer) psync(
	ctx context.Context, addr string, from position,
) (s *sourceConn, pos position, full bool, err error) {
	if s, err = d.dial(ctx, addr); err != nil {
		return nil, pos, false, err
	}
	// Ignore errors, because old servers reject unknown options and a broken connection surfaces at PSYNC.
	//
	// Do not announce a listening-port. Sentinel discovers replicas from the master's INFO. Given a port, it would
	// connect to the cluster and turn it back into a replica after the switch, discarding every write since then.
	_, _ = s.do("REPLCONF", "capa", "eof", "capa", "psync2", "capa", version.CapaTroupe)
	// Without a version, Valkey writes an old RDB format, and closes the connection if that cannot represent a key.
	_, _ = s.do("REPLCONF", "version", version.ValkeyRelease)
	s.timeout = d.srv.Admission.Limits().Timeout
	text, err := s.do("PSYNC", from.id, strconv.FormatInt(from.offset+1, 10))
	if isRefusal(err) {
		s.close()
		return nil, pos, false, fatalError{fmt.Errorf("%w; %w", err, errNeedsPSYNC)}
	}
	if id, resumes := strings.CutPrefix(text, "CONTINUE"); resumes && from != noPosition {
		return s, position{cmp.Or(strings.TrimSpace(id), from.id), from.offset}, false, nil
	}
	if _, scanErr := fmt.Sscanf(text, "FULLRESYNC %s %d", &pos.id, &pos.offset); scanErr != nil {
		s.close()
		return nil, pos, false, cmp.Or(err, fmt.Errorf("%s replied to PSYNC with %.80q", addr, text))
	}
	return s, pos, true, nil
}

// keepAlive sends empty lines until ctx is done, because a master drops a replica that is silent for repl-timeout. It
// cannot send REPLCONF ACK instead, because the snapshot has not been loaded yet.
func (s *sourceConn) keepAlive(ctx context.Context) {
	for sleep(ctx, ackInterval) == nil {
		if _, err := s.socket.Write([]byte{'\n'}); err != nil {
			return
		}
	}
}

// snapshot waits for the master's snapshot, passes it to read, and returns the stream that follows it.
func (s *sourceConn) snapshot(read func(io.Reader) (*rdb.Summary, error)) (rest io.Reader, err error) {
	if err := s.skipKeepalives(); err != nil {
		return nil, err
	}
	// Parsed by hand: unlike a RESP bulk string, the header may hold an end marker, and the file has no trailing CRLF.
	line, err := s.in.ReadSlice('\n')
	if err != nil {
		return nil, err
	}
	head := strings.TrimRight(string(line), "\r\n")
	if head[0] != '$' {
		return nil, fmt.Errorf("expected a snapshot from %s, got %.200q", s.addr, head)
	}
	sum, err := read(s.in)
	if err != nil {
		return nil, err
	}
	rest = io.MultiReader(bytes.NewReader(sum.Rest), s.in)
	end := "$" + strconv.FormatInt(sum.Bytes, 10)
	// The master did not know the length in advance, so it repeats the header's marker after the file.
	if marker, hasMarker := strings.CutPrefix(head, "$EOF:"); hasMarker {
		trailer := make([]byte, len(marker))
		if _, err := io.ReadFull(rest, trailer); err != nil {
			return nil, err
		}
		end = "$EOF:" + string(trailer)
	}
	if end != head {
		return nil, fmt.Errorf("the snapshot from %s does not match its announced length or end marker", s.addr)
	}
	return rest, nil
}
