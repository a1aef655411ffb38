package saga

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

// hasClientState reports whether shards need to know which client sent the call. See engine.Client.
func (c *Call) hasClientState() bool { return c.Client.Tracks || c.Client.NoLoop || c.Client.NoTouch }

// clientOf returns the client state to send with a step. Reads made on behalf of a write command are not tracked,
// because the client caches nothing from them. If a script reads any key, all of its declared keys count as read (see
// trackKeys).
func (t *Tx) clientOf(s *Step) engine.Client {
	if t.Call == nil || !t.Call.hasClientState() || s.Cmd == nil || s.Key == 0 {
		return engine.Client{}
	}
	client := t.Call.Client
	if s.Each != nil {
		return engine.Client{NoTouch: client.NoTouch}
	}
	// direct means that the step is itself a command that the client queued in a transaction.
	direct := t.Cmd.Flags&command.Internal != 0 && s.Cmd.Flags&command.Internal == 0
	if t.Cmd.ACL&command.CatScripting != 0 {
		client.Tracks = t.isTrackingStep(s)
	} else if t.scripted || !direct && t.Cmd.Flags&command.ReadOnly == 0 {
		client.Tracks = false
	}
	return client
}

// isTrackingStep reports whether a script's step comes from trackKeys. Such a step must run on its shard, because a
// workspace does not know about clients.
func (t *Tx) isTrackingStep(s *Step) bool {
	return t.Call.Client.Tracks && !t.scripted && s.Cmd.Name == trackingCommand
}

const trackingCommand = "~exists"

// trackKeys makes the keys' shards record, for client-side caching, that the client has read them.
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
