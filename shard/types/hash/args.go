package hash

import (
	"math"
	"strings"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// This file parses the arguments of the commands that take "FIELDS numfields field …".

const (
	errNoFieldsKeyword reply.Error = "ERR Mandatory argument FIELDS is missing or not at the right position"
	errFieldCount      reply.Error = "ERR Number of fields must be a positive integer"
	errFieldMismatch   reply.Error = "ERR The `numfields` parameter must match the number of arguments"
	errMissingFields   reply.Error = "ERR missing FIELDS argument"
	errRepeatedFields  reply.Error = "ERR FIELDS keyword specified multiple times"
	errTooFewFields    reply.Error = "ERR wrong number of arguments"
	errInvalidCount    reply.Error = "ERR invalid number of fields"
	errNegativeExpiry  reply.Error = "ERR invalid expire time, must be >= 0"
	errMissingTime     reply.Error = "ERR missing expire time"
)

// onlyFields parses the arguments of a command that has nothing but FIELDS after its key.
func onlyFields(args [][]byte) (fields [][]byte, err reply.Error) {
	switch n, ok := num.ParseInt(args[3]); {
	case !engine.IsKeyword(args[2], "FIELDS"):
		return nil, errNoFieldsKeyword
	case !ok || n < 1:
		return nil, errFieldCount
	case n != int64(len(args)-4):
		return nil, errFieldMismatch
	}
	return args[4:], ""
}

// findFields looks up the key of a command whose arguments onlyFields parses. On failure it writes the error reply. As
// in Redis, a wrong type takes precedence over invalid arguments.
func findFields(c *engine.Ctx) (r data.Ref, fields [][]byte, ok bool) {
	if r, ok = c.FindKind(keyspace.Hash); !ok {
		return 0, nil, false
	}
	fields, err := onlyFields(c.Args)
	if err != "" {
		c.Out.Error(err)
	}
	return r, fields, err == ""
}

// options parses arguments among which FIELDS may appear at any position. It stops at the first error.
type options struct {
	command string   // for errors
	now     int64    // Unix milliseconds
	rest    [][]byte // the arguments that have not been parsed yet
	err     reply.Error

	fields [][]byte // with their values, if the command has any
	timed  bool     // the arguments have a time, which is in expiry
	expiry int64    // Unix milliseconds
}

// more reports whether there is another argument to parse.
func (o *options) more() bool { return o.err == "" && len(o.rest) > 0 }

// accept consumes the next argument if it equals keyword.
func (o *options) accept(keyword string) bool {
	if !engine.IsKeyword(o.rest[0], keyword) {
		return false
	}
	o.rest = o.rest[1:]
	return true
}

// failIf records err if condition holds, unless there is an earlier error.
func (o *options) failIf(condition bool, err reply.Error) {
	if condition && o.err == "" {
		o.err = err
	}
}

func (o *options) failUnknown() {
	o.err = reply.Error("ERR unknown argument: " + reply.Text(o.rest[0]))
}

// takeFields consumes the count and the fields that follow FIELDS, with width arguments for each field. errCount is
// the error for an invalid count.
func (o *options) takeFields(width int, errCount reply.Error) {
	o.failIf(o.fields != nil, errRepeatedFields)
	if o.err == "" && len(o.rest) == 0 {
		o.err = reply.WrongArity(o.command)
	}
	if o.err != "" {
		return
	}
	switch n, ok := num.ParseInt(o.rest[0]); {
	case !ok || n < 1 || n > math.MaxInt32:
		o.err = errCount
	case int(n)*width >= len(o.rest):
		o.err = errTooFewFields
	default:
		end := 1 + int(n)*width
		o.fields, o.rest = o.rest[1:end], o.rest[end:]
	}
}

// maxExpiry is the latest expiry that Redis accepts for a field, in Unix milliseconds.
const maxExpiry = 1<<46 - 1

// timeUnit describes the time in a command's arguments or in its reply.
type timeUnit struct {
	keyword  string // the option that introduces such a time
	millis   int64
	absolute bool
}

var (
	seconds          = timeUnit{"EX", 1000, false}
	milliseconds     = timeUnit{"PX", 1, false}
	unixSeconds      = timeUnit{"EXAT", 1000, true}
	unixMilliseconds = timeUnit{"PXAT", 1, true}
)

// origin returns the time from which the unit counts, in Unix milliseconds.
func (u timeUnit) origin(now int64) int64 {
	if u.absolute {
		return 0
	}
	return now
}

// takeTime consumes a time and stores it in expiry.
func (o *options) takeTime(unit timeUnit) {
	o.failIf(len(o.rest) == 0, errMissingTime)
	if o.err != "" {
		return
	}
	switch n, ok := num.ParseInt(o.rest[0]); {
	case !ok:
		o.err = reply.ErrNotInteger
	case n < 0:
		o.err = errNegativeExpiry
	case n > (maxExpiry-unit.origin(o.now))/unit.millis:
		o.err = reply.InvalidExpire(o.command)
	default:
		o.timed, o.expiry, o.rest = true, unit.origin(o.now)+n*unit.millis, o.rest[1:]
	}
}

// acceptTime consumes EX, PX, EXAT or PXAT with its time, and reports whether the next argument was one of them.
// conflict is the error if there has already been a time, or if excluded is set.
func (o *options) acceptTime(excluded bool, conflict reply.Error) bool {
	for _, unit := range [...]*timeUnit{&seconds, &milliseconds, &unixSeconds, &unixMilliseconds} {
		if o.accept(unit.keyword) {
			o.failIf(o.timed || excluded, conflict)
			o.takeTime(*unit)
			return true
		}
	}
	return false
}

var fieldsArg = command.Arg{Name: "fields", Type: command.ArgBlock, Token: "FIELDS", Args: []command.Arg{
	{Name: "numfields", Type: command.ArgInteger},
	{Name: "field", Type: command.ArgString, Multiple: true},
}}

// expirationArg describes the options that acceptTime parses, and an alternative to them.
func expirationArg(alternative string) command.Arg {
	return command.Arg{Name: "expiration", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
		{Name: "seconds", Type: command.ArgInteger, Token: "EX"},
		{Name: "milliseconds", Type: command.ArgInteger, Token: "PX"},
		{Name: "unix-time-seconds", Type: command.ArgUnixTime, Token: "EXAT"},
		{Name: "unix-time-milliseconds", Type: command.ArgUnixTime, Token: "PXAT"},
		{Name: strings.ToLower(alternative), Type: command.ArgPureToken, Token: alternative},
	}}
}
