package reply

import (
	"bytes"
	"strings"
)

// Error is the text of an error reply. It starts with the error code and excludes the leading '-' and the line break.
type Error string

func (e Error) Error() string { return string(e) }

// Is reports whether out consists of exactly the error reply e.
func Is(out []byte, e Error) bool {
	return len(out) == len(e)+3 && out[0] == '-' && string(out[1:1+len(e)]) == string(e)
}

// Error replies that more than one command uses. Where Redis 7.0 has the same error, the text is identical.
const (
	ErrWrongType     Error = "WRONGTYPE Operation against a key holding the wrong kind of value"
	ErrSyntax        Error = "ERR syntax error"
	ErrNotInteger    Error = "ERR value is not an integer or out of range"
	ErrNotFloat      Error = "ERR value is not a valid float"
	ErrOutOfRange    Error = "ERR value is out of range"
	ErrOverflow      Error = "ERR increment or decrement would overflow"
	ErrNoSuchKey     Error = "ERR no such key"
	ErrIndexRange    Error = "ERR index out of range"
	ErrOffsetRange   Error = "ERR offset is out of range"
	ErrStringTooLong Error = "ERR string exceeds maximum allowed size (proto-max-bulk-len)"
	ErrNaN           Error = "ERR resulting score is not a number (NaN)"
	ErrNaNOrInfinity Error = "ERR increment would produce NaN or Infinity"
	ErrMinMaxFloat   Error = "ERR min or max is not a float"
	ErrMinMaxLex     Error = "ERR min or max not valid string range item"
	ErrDBIndex       Error = "ERR DB index is out of range"
	ErrSameObject    Error = "ERR source and destination objects are the same"
	ErrInternal      Error = "ERR internal error: the command failed and may have been partially executed"
	ErrNoAuth        Error = "NOAUTH Authentication required."
	ErrNoScript      Error = "NOSCRIPT No matching script. Please use EVAL."
	ErrExecAbort     Error = "EXECABORT Transaction discarded because of previous errors."
	ErrTimeoutNum    Error = "ERR timeout is not a float or out of range"
	ErrTimeoutNeg    Error = "ERR timeout is negative"
	ErrNumKeys       Error = "ERR numkeys should be greater than 0"
	ErrInvalidCursor Error = "ERR invalid cursor"
	ErrNoValues      Error = "ERR NOVALUES option can only be used in HSCAN"
	ErrOOM           Error = "OOM command not allowed when used memory > 'maxmemory'."
	ErrNoSubcommand  Error = "ERR no such subcommand"
)

// maxEcho is the maximum number of bytes of client input that an error message quotes, as in Redis.
const maxEcho = 128

// WrongArity returns the error for a wrong number of arguments. name is the command's full name, such as "get" or
// "config|get".
func WrongArity(name string) Error {
	return Error("ERR wrong number of arguments for '" + name + "' command")
}

// InvalidExpire returns the error for an invalid expiry time in the named command.
func InvalidExpire(name string) Error {
	return Error("ERR invalid expire time in '" + name + "' command")
}

// UnknownCommand returns the error for an unknown command. It echoes the command name and the start of the arguments.
func UnknownCommand(args [][]byte) Error {
	var b strings.Builder
	b.WriteString("ERR unknown command '")
	b.WriteString(echo(untilNUL(args[0])))
	b.WriteByte('\'')
	if len(args) > 1 {
		b.WriteString(", with args beginning with: ")
	}
	echoed := 0
	for _, arg := range args[1:] {
		if echoed >= maxEcho {
			break
		}
		arg := untilNUL(arg)
		if len(arg) > maxEcho-echoed {
			arg = arg[:maxEcho-echoed]
		}
		b.WriteByte('\'')
		b.WriteString(oneLine(arg))
		b.WriteString("' ")
		echoed += len(arg) + 3
	}
	return Error(b.String())
}

// untilNUL returns the part of an argument that Redis echoes, which ends at the first NUL byte.
func untilNUL(arg []byte) []byte {
	if i := bytes.IndexByte(arg, 0); i >= 0 {
		return arg[:i]
	}
	return arg
}

// UnknownSubcommand returns the error for an unknown subcommand of the named container command. container may be in
// upper or lower case.
func UnknownSubcommand(container string, sub []byte) Error {
	return Error("ERR unknown subcommand '" + echo(sub) + "'. Try " + strings.ToUpper(container) + " HELP.")
}

// SubcommandSyntax returns the error for invalid arguments to a subcommand. container must be in upper case.
func SubcommandSyntax(container string, sub []byte) Error {
	return Error("ERR unknown subcommand or wrong number of arguments for '" + echo(untilNUL(sub)) + "'. Try " +
		container + " HELP.")
}

// Text sanitizes a client's argument for quoting in an error message. It truncates at the first NUL byte and replaces
// line breaks.
func Text(arg []byte) string { return oneLine(untilNUL(arg)) }

func echo(arg []byte) string {
	if len(arg) > maxEcho {
		arg = arg[:maxEcho]
	}
	return oneLine(arg)
}

// FromError returns the reply for an error whose text may quote client input.
func FromError(err error) Error { return Error("ERR " + oneLine([]byte(err.Error()))) }

// oneLine replaces line breaks with spaces, so that client input cannot terminate an error reply early.
func oneLine(arg []byte) string {
	return strings.NewReplacer("\r", " ", "\n", " ").Replace(string(arg))
}

// ErrShardFull is returned for a command that may add data when its shard has reached data.Capacity.
const ErrShardFull Error = "OOM command not allowed because the key's shard is full. Delete keys, or split the " +
	"shard with TROUPE SPLIT."

// ExecAbort returns the error of an EXEC that is refused for the given reason.
func ExecAbort(reason Error) Error {
	return Error("EXECABORT Transaction discarded because of: " + strings.TrimPrefix(string(reason), "ERR "))
}
