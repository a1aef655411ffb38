package standby

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/troupedb/troupe/shard/storage/archive"
)

// A standby has users and settings of its own. It stores those of the source with its position, so that an operator can
// compare them, and can adopt them at a promotion even if the store has been lost with the source.

// maxStateBytes limits the encoded users and settings that the shards store. It exceeds what a catalog can hold.
const maxStateBytes = 1 << 20

// States is the result of Service.States. Its values have only users and settings.
type States struct {
	Source archive.State `json:"source"`
	Own    archive.State `json:"own"`
}

// States returns the users and settings of the source at the standby's point, and those of this cluster. It also works
// after the promotion.
func (s *Service) States(ctx context.Context) (States, error) {
	states := States{Own: usersAndSettings(s.node.OwnState())}
	err := s.request(ctx, func(ctx context.Context) error {
		shards, err := s.viewShards(ctx)
		switch {
		case err != nil:
			return err
		case len(shards.State) == 0:
			return errors.New("the cluster has not loaded the users and settings of a source")
		}
		return json.Unmarshal(shards.State, &states.Source)
	})
	return states, err
}

func usersAndSettings(state *archive.State) archive.State {
	return archive.State{Users: state.Users, Settings: state.Settings}
}

// encodeState returns the value of details.State, which is empty if the archive's state is too large.
func encodeState(state *archive.State) []byte {
	text, _ := json.Marshal(usersAndSettings(state)) // The encoding of this type cannot fail.
	if len(text) > maxStateBytes {
		return nil
	}
	return text
}
