package downstream

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

func TestVersionGuard(t *testing.T) {
	fieldExpiry, array := feed.Requirement{Redis: 12, Valkey: 80}, feed.Requirement{Redis: 14, Valkey: feed.Never}
	json, bloom := command.JSONModule.AsSet(), command.BloomModule.AsSet()
	for _, tc := range []struct {
		target   codec.Target
		snapshot int
		required feed.Requirement
		want     string
	}{
		{codec.Redis, 10, feed.Requirement{}, "<nil>"},
		{codec.Redis, 10, fieldExpiry, "a client used a feature that needs Redis 7.4 or later"},
		{codec.Redis, 12, fieldExpiry, "<nil>"},
		{codec.Redis, 13, array, "a client used a feature that needs Redis 8.8 or later"},
		{codec.Redis, 10, feed.Requirement{Modules: json}, "<nil>"},
		{codec.Redis, 14, feed.Requirement{Modules: json | bloom},
			"a client used the module bf, which the server may not have"},
		{codec.Valkey8, 10, fieldExpiry, "a client used a feature that needs Valkey 9.0 or later"},
		{codec.Valkey90, 10, fieldExpiry, "<nil>"},
		{codec.Valkey91, 80, array, "a client used a feature that Valkey 9.1 does not have"},
	} {
		// A command can arrive before or after the snapshot has been written.
		early, late := &versionGuard{target: tc.target}, &versionGuard{target: tc.target}
		for _, err := range []error{
			cmp.Or(early.require(tc.required), early.prove(tc.snapshot, json)),
			cmp.Or(late.prove(tc.snapshot, json), late.require(tc.required)),
		} {
			if fmt.Sprint(err) != tc.want {
				t.Errorf("%+v: got %v", tc, err)
			}
		}
	}
}
