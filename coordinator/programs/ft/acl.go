package ft

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/schema"
)

const (
	errMayNotRead  reply.Error = "NOPERM User does not have the required permissions to query the index"
	errMayNotWrite reply.Error = "NOPERM User does not have the required permissions to delete the index's documents"
)

// CheckRead returns an error unless the running command may read every key that an index could cover.
func CheckRead(t *saga.Tx, def *schema.Index) error {
	return checkPrefixes(t, def, acl.Scope.MayReadPrefix, errMayNotRead)
}

// CheckWrite is like CheckRead for writing.
func CheckWrite(t *saga.Tx, def *schema.Index) error {
	return checkPrefixes(t, def, acl.Scope.MayWritePrefix, errMayNotWrite)
}

func checkPrefixes(t *saga.Tx, def *schema.Index, allows func(acl.Scope, string) bool, denial error) error {
	if t.Call.User == nil {
		return nil
	}
	scope := t.Call.User.ScopeOf(t.Cmd)
	for _, prefix := range def.Prefixes {
		if !allows(scope, prefix) {
			return denial
		}
	}
	return nil
}
