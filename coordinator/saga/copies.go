package saga

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

// identified tells whether shards need to know who sends the call, see engine.Client.
func (c *Call) identified() bool { return c.Client.Tracks || c.Client.NoLoop || c.Client.NoTouch }

// clientOf returns what the shard of a step is to know of the client. Steps of a command that writes may read, too, but
// the client keeps nothing of that. A script's declared keys count as read if it has read any, see remember.
func (t *Tx) clientOf(s *Step) engine.Client {
	if t.Call == nil || !t.Call.identified() || s.Cmd == nil || s.Key == 0 {
		return engine.Client{}
	}
	who := t.Call.Client
	if s.Each != nil {
		return engine.Client{NoTouch: who.NoTouch}
	}
	direct := t.Cmd.Flags&command.Internal != 0 && s.Cmd.Flags&command.Internal == 0 // in a transaction
	if t.Cmd.ACL&command.CatScripting != 0 {
		who.Tracks = t.remembers(s)
	} else if t.scripted || !direct && t.Cmd.Flags&command.ReadOnly == 0 {
		who.Tracks = false
	}
	return who
}

// remembers tells whether a step of a script is one of remember. A workspace does not know of clients, so the shard runs it.
func (t *Tx) remembers(s *Step) bool {
	return t.Call.Client.Tracks && !t.scripted && s.Cmd.Name == rememberName
}

const rememberName = "~exists"

// remember makes the shards of keys note that the client has read them.
func (t *Tx) remember(keys [][]byte) {
	if len(keys) == 0 {
		return
	}
	look, steps := t.Find(rememberName), make([]Step, len(keys))
	for i, key := range keys {
		steps[i] = Step{Cmd: look, Args: [][]byte{engine.InternalLookup, key}, Key: 1}
	}
	t.Do(steps)
}
