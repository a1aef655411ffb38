package json

import (
	"errors"
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/jsondoc"
)

// The steps of JSON.MGET and JSON.MSET. They ignore argument 0.
const (
	// GetStep has the arguments key and path. It is like JSON.GET, but replies with null instead of most errors.
	GetStep = "~jsonget"
	// CheckStep has the arguments of SetStep, and changes nothing. It replies with the first error that a value would
	// get by itself, or else with OK.
	CheckStep = "~jsoncheck"
	// SetStep is a JSON.MSET whose keys are all the same, and whose values have passed CheckStep. If it fails or is
	// abandoned, it may have set some of them, and relies on its saga being rolled back.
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
	Name: CheckStep, Number: 776, Group: command.GroupModule, Module: command.JSONModule, Arity: -4,
	Flags: command.Write | command.Module | command.Internal, Keys: writeKey, Route: command.RouteSingle,
}

func checkStep(c *call) error {
	for pathIndex := 2; pathIndex < len(c.Args); pathIndex += MsetWidth {
		c.input.Buf = c.input.Buf[:0]
		if _, err := c.documentAfterSet(pathIndex, setOptions{}); err != nil {
			return err
		}
	}
	c.Out.OK()
	return nil
}

var setStepSpec = command.Spec{
	Name: SetStep, Number: 777, Group: command.GroupModule, Module: command.JSONModule, Arity: -4,
	Flags: command.Write | command.DenyOOM | command.Module | command.Internal, Keys: writeKey,
	Route: command.RouteSingle,
}

// MsetWidth is the number of arguments for each value of JSON.MSET.
const MsetWidth = 3

const (
	msetEvent = "json.mset"
	// placeWork is the work of keeping one step of the way to a match, which bounds the memory for that.
	placeWork = 32
)

// assignment is one value of JSON.MSET, whose path has been resolved.
type assignment struct {
	text   []byte
	isRoot bool
	isNew  bool // The value becomes the member with the given name of the object at places.
	name   []byte
	places jsondoc.Places
}

// setStep resolves all paths before it sets the first value, as RedisJSON does. A value is skipped if an earlier one
// has created or removed its place.
func setStep(c *call) error {
	if len(c.Args) == 1+MsetWidth {
		return c.set(msetEvent)
	}
	if c.ExceedsBudgetMidway() {
		return errAbandoned
	}
	if err := c.load(); err != nil {
		return err
	}
	var assignments []assignment
	for args := range slices.Chunk(c.Args[1:], MsetWidth) {
		a, err := c.resolve(args[1], args[2])
		if err != nil {
			return err
		}
		assignments = append(assignments, a)
	}
	for i := range assignments {
		document, err := c.documentAfterAssignment(&assignments[i])
		if err == nil && document != nil {
			c.store(document, msetEvent)
			err = c.load()
		}
		if err != nil {
			return err
		}
	}
	c.Out.OK()
	return nil
}

func (c *call) resolve(path, text []byte) (a assignment, err error) {
	if err = c.setPath(path); err != nil {
		return a, err
	}
	a.text, a.isRoot = text, c.isRoot()
	matches, err := c.matches()
	if parent, name, ok := c.path.CutName(); err == nil && len(matches) == 0 && ok {
		a.isNew, a.name = true, name
		matches, err = c.search(&parent)
	}
	for i := 0; i < len(matches) && err == nil; i++ {
		err = c.spend(placeWork * matches[i].Depth())
	}
	if err == nil {
		a.places = jsondoc.PlacesOf(c.root, jsondoc.Outermost(matches))
	}
	return a, err
}

// documentAfterAssignment is like documentAfterSet.
func (c *call) documentAfterAssignment(a *assignment) (document []byte, err error) {
	c.input.Buf = c.input.Buf[:0]
	v, err := c.parse(a.text, jsondoc.Mixed)
	if err != nil || a.isRoot {
		return c.input.Buf, err
	}
	allowed := c.fullWork()
	work := allowed
	targets := slices.DeleteFunc(a.places.AppendValues(nil, c.root, &work), func(object jsondoc.Value) bool {
		if !a.isNew {
			return false
		}
		if object.Kind() != jsondoc.Object || !fitsIn(object.Depth()+1, v.Height()) {
			return true
		}
		_, exists := object.Member(a.name, &work)
		return exists
	})
	if work < 0 {
		return nil, errTooComplex
	}
	if err = c.spend(allowed - work); err != nil {
		return nil, err
	}
	if a.isNew {
		return c.replace(targets, v, func(b *jsondoc.Builder, object jsondoc.Value) { b.WithMember(object, a.name, v) })
	}
	return c.replace(targets, v, func(b *jsondoc.Builder, _ jsondoc.Value) { b.Value(v) })
}
