package resp

// ProtocolError is a fatal error in a request. The caller must send the result of [ProtocolError.AppendReply] and close
// the connection.
type ProtocolError struct {
	text   string
	silent bool
}

// Protocol errors, with the same messages as in redis-server.
var (
	ErrMultibulkLength = &ProtocolError{text: "Protocol error: invalid multibulk length"}
	ErrBulkLength      = &ProtocolError{text: "Protocol error: invalid bulk length"}
	ErrUnauthMultibulk = &ProtocolError{text: "Protocol error: unauthenticated multibulk length"}
	ErrUnauthBulk      = &ProtocolError{text: "Protocol error: unauthenticated bulk length"}
	ErrMultibulkHeader = &ProtocolError{text: "Protocol error: too big mbulk count string"}
	ErrBulkHeader      = &ProtocolError{text: "Protocol error: too big bulk count string"}
	ErrInlineSize      = &ProtocolError{text: "Protocol error: too big inline request"}
	ErrUnbalanced      = &ProtocolError{text: "Protocol error: unbalanced quotes in request"}
	// ErrQuerySize is not sent to the client, because Redis closes such a connection without a reply.
	ErrQuerySize = &ProtocolError{text: "query buffer limit reached", silent: true}
)

// errExpectedBulk returns the error for an unexpected byte in place of the '$' of a bulk header. A line break is shown
// as a space, so that the error stays on one line.
func errExpectedBulk(got byte) *ProtocolError {
	if got == '\r' || got == '\n' {
		got = ' '
	}
	return &ProtocolError{text: "Protocol error: expected '$', got '" + string([]byte{got}) + "'"}
}

// Error returns the message without RESP framing.
func (e *ProtocolError) Error() string { return e.text }

// Silent reports whether the connection is closed without an error reply.
func (e *ProtocolError) Silent() bool { return e.silent }

// AppendReply appends the RESP error to send before closing, or nothing if Silent.
func (e *ProtocolError) AppendReply(dst []byte) []byte {
	if e.silent {
		return dst
	}
	dst = append(dst, "-ERR "...)
	dst = append(dst, e.text...)
	return append(dst, "\r\n"...)
}
