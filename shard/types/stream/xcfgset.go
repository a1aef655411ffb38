package stream

import (
	"cmp"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var xcfgsetSpec = command.Spec{
	Name:       "xcfgset",
	Number:     649,
	Group:      command.GroupStream,
	Since:      "8.6.0",
	Summary:    "Sets how long and how many idempotent IDs a stream remembers",
	Complexity: "O(N), where N is the number of idempotent IDs that are forgotten",
	Arity:      -2,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatStream,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "idmp-duration", Type: command.ArgInteger, Token: "IDMP-DURATION", Optional: true},
		{Name: "idmp-maxsize", Type: command.ArgInteger, Token: "IDMP-MAXSIZE", Optional: true},
	},
}

const (
	errNoSetting    reply.Error = "ERR At least one parameter must be specified"
	errDedupSeconds reply.Error = "ERR IDMP-DURATION must be between 1 and 86400 seconds"
	errDedupSize    reply.Error = "ERR IDMP-MAXSIZE must be between 1 and 10000 entries"
)

// xcfgset makes the stream forget all idempotent IDs if a setting changes.
func xcfgset(c *engine.Ctx) {
	s, ok := findExisting(c)
	if !ok {
		return
	}
	var seconds, size int64
	for i := 2; i < len(c.Args) && ok; i += 2 {
		switch hasValue := i+1 < len(c.Args); {
		case hasValue && c.ArgIs(i, "IDMP-DURATION"):
			ok = parseSetting(c, i, "IDMP-DURATION", &seconds, MaxDedupSeconds, errDedupSeconds)
		case hasValue && c.ArgIs(i, "IDMP-MAXSIZE"):
			ok = parseSetting(c, i, "IDMP-MAXSIZE", &size, MaxDedupSize, errDedupSize)
		default:
			c.Out.Error(reply.ErrSyntax)
			return
		}
	}
	switch {
	case !ok:
	case len(c.Args) == 2:
		c.Out.Error(errNoSetting)
	default:
		s.configureDedup(c, cmp.Or(seconds, s.dedup.seconds), cmp.Or(size, s.dedup.size))
		c.Out.OK()
	}
}

// parseSetting parses the value of the named option at argument i into setting, which is 0 until then. On failure it
// writes the error reply.
func parseSetting(c *engine.Ctx, i int, name string, setting *int64, limit int64, errRange reply.Error) (ok bool) {
	if *setting != 0 {
		c.Out.Error(reply.Error("ERR " + name + " specified multiple times"))
		return false
	}
	if *setting, ok = c.Int(i + 1); ok && (*setting < 1 || *setting > limit) {
		c.Out.Error(errRange)
		return false
	}
	return ok
}

func (s *Stream) configureDedup(c *engine.Ctx, seconds, size int64) {
	newState := s.state
	newState.dedup.seconds, newState.dedup.size = seconds, size
	if newState == s.state {
		return
	}
	for len(s.producers.list) > 0 {
		p := s.producers.list[len(s.producers.list)-1]
		s.dropRecord([]byte(p.name), p.records[0].number)
	}
	s.setState(newState)
	c.Changed(0, "") // marks the key as changed without emitting an event
}
