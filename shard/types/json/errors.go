package json

import (
	"errors"

	"github.com/troupedb/troupe/shard/data/jsondoc"
	"github.com/troupedb/troupe/shard/data/jsonpath"
	"github.com/troupedb/troupe/shard/reply"
)

// commandError is an error reply. The texts are those of RedisJSON, in which many lack an error code.
type commandError reply.Error

func (e commandError) Error() string { return string(e) }

const (
	errWrongType  commandError = "Existing key has wrong Redis type"
	errNoKey      commandError = "ERR could not perform this operation on a key that doesn't exist"
	errNoPath     commandError = "ERR Path does not exist"
	errNotUTF8    commandError = "Couldn't parse as UTF-8 string"
	errNotInteger commandError = "Couldn't parse as integer"
	errTooDeep    commandError = "ERR recursion limit exceeded"
	errNotArray                = errNoPath + " or not an array"
	errNotObject               = errNoPath + " or not an object"
	errSyntax                  = commandError(reply.ErrSyntax)
)

// RedisJSON has no limits that correspond to these errors.
const (
	errTooLarge   commandError = "ERR the JSON document would exceed proto-max-bulk-len" + reply.Undone
	errTooComplex commandError = "ERR the path needs too much work for this document" + reply.Undone
	errMemory                  = commandError(reply.ErrCallMemory)
)

// errAbandoned ends a command without a reply, so that it runs again off the event loop; see engine.Ctx.ExceedsBudget.
var errAbandoned = errors.New("json: the command is too slow for an event loop")

// errReplied ends a command to which the engine has already replied with an error.
var errReplied = errors.New("json: the command has been refused")

// errExpected is the error for a value that is not of the named type.
func errExpected(typeName string) error {
	return commandError("WRONGTYPE wrong type of path value - expected " + typeName)
}

// withCode adds the error code ERR to an error about the syntax of JSON, as some commands do.
func withCode(err error) error {
	if _, ok := errors.AsType[*jsondoc.SyntaxError](err); ok {
		return commandError("ERR " + err.Error())
	}
	return err
}

// errorReply returns the reply for an error of a command.
func errorReply(err error) reply.Error {
	switch {
	case errors.Is(err, jsondoc.ErrTooLarge):
		err = errTooLarge
	case errors.Is(err, jsonpath.ErrTooComplex), errors.Is(err, jsondoc.ErrTooRepetitive):
		err = errTooComplex
	case errors.Is(err, jsonpath.ErrPattern):
		err = commandError("ERR " + err.Error())
	}
	return reply.Error(err.Error())
}
