package saga

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

// identified tells whether shards need to know who sends the call, see engine.Client.
func (c *Call) hasClientState() bool { return c.Client.Tracks || c.Client.NoLoop || c.Client.NoTouch }

// clientOf returns what the shard of a step is to know of the client. Steps of a command that writes may read, too, but
// the client keeps nothing of that. A script's declared keys count as read if it has read any, see remember.
func (t *Tx) clientOf(s *Step) engine.Client {
	if t.Call == nil || !t.Call.hasClientState() || s.Cmd == nil || s.Key == 0 {
		return engine.Client{}
	}
	client := t.Call.Client
	if s.Each != nil {
		return engine.Client{NoTouch: client.NoTouch}
	}
	direct := t.Cmd.Flags&command.Internal != 0 && s.Cmd.Flags&command.Internal == 0 // in a transaction
	if t.Cmd.ACL&command.CatScripting != 0 {
		client.Tracks = t.isTrackingStep(s)
	} else if t.scripted || !direct && t.Cmd.Flags&command.ReadOnly == 0 {
		client.Tracks = false
	}
	return client
}

// remembers tells whether a step of a script is one of remember. A workspace does not know of clients, so the shard runs it.
func (t *Tx) isTrackingStep(s *Step) bool {
	return t.Call.Client.Tracks && !t.scripted && s.Cmd.Name == trackingCommand
}

const trackingCommand = "~exists"

// remember makes the shards of keys note that the client has read them.
func (t *Tx) trackKeys(keys [][]byte) {
	if len(keys) == 0 {
		return
	}
	exists, steps := t.Find(trackingCommand), make([]Step, len(keys))
	for i, key := range keys {
		steps[i] = Step{Cmd: exists, Args: [][]byte{engine.InternalLookup, key}, Key: 1}
	}
	t.Do(steps)
}
