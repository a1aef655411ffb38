package resp

import "bytes"

// IsCrossProtocol reports whether a command name is "POST" or "Host:", which indicates that a browser was tricked into
// sending HTTP to this port. The caller must close the connection, so that the request body is never run as commands.
func IsCrossProtocol(name []byte) bool {
	switch len(name) {
	case len("post"):
		return bytes.EqualFold(name, []byte("post"))
	case len("host:"):
		return bytes.EqualFold(name, []byte("host:"))
	}
	return false
}
