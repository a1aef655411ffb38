package console

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"

	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	// maxNameBytes is the length at which the Keys screen truncates key names and the elements in a page.
	maxNameBytes = 64 << 10
	// maxValueBytes is the length at which it truncates a value that the user has opened.
	maxValueBytes = 1 << 20
	// elementCost is what each element of a reply counts toward maxRunReply, in addition to its bytes.
	elementCost = 64
)

// keyConn is a connection of the Keys screen to its node. Its memory is bounded whatever the size of the replies,
// because it keeps only the start of a long string and discards the rest as it arrives.
type keyConn struct {
	sock      net.Conn
	in        *bufio.Reader
	maxString int // in bytes
	left      int // how many more bytes of replies may be kept
}

// keyReply is a reply in a form that preserves binary data in JSON.
type keyReply struct {
	// Value is nil, a truncatedString, a []any of such values, or a []byte for any other string or number.
	Value any    `json:"value"`
	Error string `json:"error,omitempty"` // the first error in the reply
	// Digest covers the whole reply, including the parts that were discarded.
	Digest []byte `json:"digest"`
}

// truncatedString is the start of a string of Size bytes.
type truncatedString struct {
	Prefix []byte `json:"prefix"`
	Size   int    `json:"size"`
}

// do sends a command and reads its reply. An error reply is not an error of do.
func (c *keyConn) do(args ...[]byte) (keyReply, error) {
	if _, err := c.sock.Write(client.Command(args...)); err != nil {
		return keyReply{}, err
	}
	return c.read()
}

// call is like do, but returns an error reply as an error.
func (c *keyConn) call(args ...[]byte) (keyReply, error) {
	r, err := c.do(args...)
	if err == nil && r.Error != "" {
		err = errors.New(r.Error)
	}
	return r, err
}

// read reads one reply. It fails with errLargeReply once the connection's replies exceed their allowance.
func (c *keyConn) read() (r keyReply, err error) {
	digest := sha256.New()
	r.Value, err = c.readValue(digest, &r.Error)
	r.Digest = digest.Sum(nil)
	return r, err
}

// readValue reads a RESP2 value and writes all of it to digest. It stores the first error reply in firstError.
func (c *keyConn) readValue(digest io.Writer, firstError *string) (any, error) {
	line, err := c.in.ReadSlice('\n')
	if err != nil {
		return nil, err
	}
	if _, err := digest.Write(line); err != nil {
		return nil, err
	}
	c.left -= elementCost
	if c.left < 0 {
		return nil, errLargeReply
	}
	kind, text := line[0], bytes.TrimSuffix(line[1:], []byte("\r\n"))
	switch kind {
	case client.Simple, client.Int:
		return bytes.Clone(text), nil
	case client.Error:
		if *firstError == "" {
			*firstError = string(text)
		}
		return nil, nil
	}
	n, err := strconv.Atoi(string(text))
	switch {
	case err != nil || kind != client.Bulk && kind != client.Array:
		return nil, fmt.Errorf("%w: %q", reply.ErrProtocol, line)
	case n < 0:
		return nil, nil
	case kind == client.Bulk:
		return c.readString(digest, n)
	}
	list := []any{}
	for range n {
		element, err := c.readValue(digest, firstError)
		if err != nil {
			return nil, err
		}
		list = append(list, element)
	}
	return list, nil
}

// readString reads a string of size bytes and the line break after it.
func (c *keyConn) readString(digest io.Writer, size int) (any, error) {
	kept := make([]byte, min(size, c.maxString))
	c.left -= len(kept)
	if _, err := io.ReadFull(io.TeeReader(c.in, digest), kept); err != nil {
		return nil, err
	}
	var value any = kept
	if len(kept) < size {
		value = truncatedString{kept, size}
		if _, err := io.CopyN(digest, c.in, int64(size-len(kept))); err != nil {
			return nil, err
		}
	}
	_, err := c.in.Discard(len("\r\n"))
	return value, err
}
