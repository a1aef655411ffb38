package json

import (
	"errors"

	"github.com/troupedb/troupe/shard/command"
)

// The steps of JSON.MGET and JSON.MSET. They ignore argument 0.
const (
	// GetStep has the arguments key and path. It is like JSON.GET, but replies with null instead of most errors.
	GetStep = "~jsonget"
	// CheckStep has the arguments key, path and value, and changes nothing. It replies with NX if setting the value
	// would add a member, with XX if that would replace values, and with an empty string for the root. It replies with
	// null if that would do nothing, and otherwise with its error.
	CheckStep = "~jsoncheck"
	// SetStep is JSON.SET with the event of JSON.MSET.
	SetStep = "~jsonset"
)

var getStepSpec = command.Spec{
	Name: GetStep, Number: 775, Group: command.GroupModule, Module: command.JSONModule, Arity: 3,
	Flags: command.ReadOnly | command.Module | command.Internal, Keys: readKey, Route: command.RouteSingle,
}

func getStep(c *call) error {
	err := c.open(2)
	if err == nil && c.ref != 0 && c.pathErr == nil {
		if err = c.getText(); err == nil {
			return nil
		}
	}
	if errors.Is(err, errWrongType) || errors.Is(err, errNoPath) {
		err = nil
	}
	return c.nullOr(err)
}

var checkStepSpec = command.Spec{
	Name: CheckStep, Number: 776, Group: command.GroupModule, Module: command.JSONModule, Arity: 4,
	Flags: command.Write | command.Module | command.Internal, Keys: writeKey, Route: command.RouteSingle,
}

func checkStep(c *call) error {
	document, err := c.documentAfterSet(setOptions{})
	if err != nil || document == nil {
		return c.nullOr(err)
	}
	matches, err := c.matches()
	switch {
	case err != nil:
	case c.isRoot():
		c.Out.BulkString("")
	case len(matches) > 0:
		c.Out.BulkString("XX")
	default:
		c.Out.BulkString("NX")
	}
	return err
}

var setStepSpec = command.Spec{
	Name: SetStep, Number: 777, Group: command.GroupModule, Module: command.JSONModule, Arity: -4,
	Flags: command.Write | command.DenyOOM | command.Module | command.Internal, Keys: writeKey,
	Route: command.RouteSingle,
}

func setStep(c *call) error { return c.set("json.mset") }
