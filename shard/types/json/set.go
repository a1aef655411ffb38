package json

import (
	"errors"
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/jsondoc"
	"github.com/troupedb/troupe/shard/engine"
)

var setSpec = command.Spec{
	Name:       "json.set",
	Number:     748,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Sets or adds the JSON value at a path",
	Complexity: valueComplexity,
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        WriteCategories,
	Keys:       writeKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		keyArg,
		pathArg,
		{Name: "value", Type: command.ArgString},
		{Name: "condition", Type: command.ArgOneOf, Optional: true, Args: tokens("NX", "XX")},
		{
			Name: "fpha", Type: command.ArgOneOf, Token: "FPHA", Optional: true,
			Args: tokens("BF16", "FP16", "FP32", "FP64"),
		},
		inputFormatArg,
	},
}

const (
	errNotAtRoot   commandError = "ERR new objects must be created at the root"
	errNotStatic   commandError = "Err wrong static path"
	errNoElement   commandError = "ERR array index out of range"
	errInputFormat commandError = "ERR wrong format"
	errBSON        commandError = "ERR FORMAT BSON is not supported; send the value as JSON"
	errFloatFormat commandError = "ERR invalid FPHA type"
)

// condition restricts a write to the values that exist, or to those that do not.
type condition byte

const (
	always condition = iota
	ifMissing
	ifExists
)

type setOptions struct {
	condition condition
	floats    jsondoc.Format
}

var floatFormats = [...]string{
	jsondoc.Float16: "FP16", jsondoc.BFloat16: "BF16", jsondoc.Float32: "FP32", jsondoc.Float64: "FP64",
}

// parseSetOptions parses the arguments after the value. JSON.MERGE has only the option FORMAT.
func (c *call) parseSetOptions(onlyFormat bool) (o setOptions, err error) {
	for i := 4; i < len(c.Args) && err == nil; i++ {
		isFormat, isFloats := c.ArgIs(i, "FORMAT"), c.ArgIs(i, "FPHA")
		switch {
		case onlyFormat && !isFormat:
			err = errSyntax
		case c.ArgIs(i, "NX") && o.condition == always:
			o.condition = ifMissing
		case c.ArgIs(i, "XX") && o.condition == always:
			o.condition = ifExists
		case !isFormat && !isFloats:
			err = errSyntax
		case i+1 == len(c.Args):
			err = c.wrongArity()
		case isFormat:
			i++
			err = checkInputFormat(c.Args[i])
		default:
			i++
			o.floats, err = parseFloatFormat(c.Args[i])
		}
	}
	return o, err
}

func checkInputFormat(name []byte) error {
	switch string(name) {
	case "JSON", "STRING":
		return nil
	case "BSON":
		return errBSON
	}
	return errInputFormat
}

func parseFloatFormat(name []byte) (jsondoc.Format, error) {
	for format := jsondoc.Float16; format <= jsondoc.Float64; format++ {
		if engine.IsKeyword(name, floatFormats[format]) {
			return format, nil
		}
	}
	return jsondoc.Mixed, errFloatFormat
}

func set(c *call) error { return c.set("json.set") }

func (c *call) set(event string) error {
	o, err := c.parseSetOptions(false)
	if err != nil {
		return err
	}
	document, err := c.documentAfterSet(2, o)
	return c.finishSet(document, err, event)
}

// finishSet stores a document and replies with OK, unless there is an error. If document is nil, it replies with null.
func (c *call) finishSet(document []byte, err error, event string) error {
	if err != nil || document == nil {
		return c.nullOr(err)
	}
	c.store(document, event)
	c.Out.OK()
	return nil
}

// openWithValue is like open, and also parses the value that follows the path.
func (c *call) openWithValue(pathIndex int, floats jsondoc.Format) (v jsondoc.Value, err error) {
	if err = c.open(pathIndex); err != nil {
		return v, err
	}
	if v, err = c.parse(c.Args[pathIndex+1], floats); err == nil && v.Size() > c.editor.Limit {
		err = errTooLarge
	}
	return v, err
}

// documentAfterSet returns the document that results from setting the value, or nil if that changes nothing.
func (c *call) documentAfterSet(pathIndex int, o setOptions) (document []byte, err error) {
	v, err := c.openWithValue(pathIndex, o.floats)
	switch {
	case err != nil, c.ref == 0 && o.condition == ifExists, c.ref != 0 && c.isRoot() && o.condition == ifMissing:
		return nil, err
	case c.isRoot():
		return c.input.Buf, nil
	case c.ref == 0:
		return nil, errNotAtRoot
	}
	matches, err := c.matches()
	switch {
	case err != nil, len(matches) == 0 && o.condition == ifExists:
		return nil, err
	case len(matches) > 0 && o.condition != ifMissing:
		return c.replace(jsondoc.Outermost(matches), v, func(b *jsondoc.Builder, _ jsondoc.Value) { b.Value(v) })
	}
	if document, err = c.addMember(v, len(matches) > 0); errors.Is(err, errTooDeep) {
		return nil, nil // JSON.SET does not say why it has not set a value.
	}
	return document, err
}

// replace returns the document in which write has replaced each target with something no deeper than v. It skips the
// targets for which v is too deep, and returns nil if none is left.
func (c *call) replace(
	targets []jsondoc.Value, v jsondoc.Value, write func(*jsondoc.Builder, jsondoc.Value),
) (document []byte, err error) {
	height := v.Height()
	targets = slices.DeleteFunc(targets, func(target jsondoc.Value) bool { return !fitsIn(target.Depth(), height) })
	if len(targets) == 0 {
		return nil, nil
	}
	err = c.edit(targets, func(b *jsondoc.Builder, _ int, target jsondoc.Value) error {
		write(b, target)
		return nil
	})
	return c.editor.Buf, err
}

// addMember returns the document in which v has been added under the last name of the path. It returns nil if the path
// already exists, or its parent is not an object.
func (c *call) addMember(v jsondoc.Value, exists bool) (document []byte, err error) {
	parent, name, endsWithName := c.path.CutName()
	switch {
	case !c.path.IsStatic():
		return nil, errNotStatic
	case exists:
		return nil, nil
	case !endsWithName:
		return nil, errNoElement
	}
	objects, err := c.search(&parent)
	switch {
	case err != nil, len(objects) == 0, objects[0].Kind() != jsondoc.Object:
		return nil, err
	case !fitsIn(objects[0].Depth()+1, v.Height()):
		return nil, errTooDeep
	}
	err = c.edit(objects, func(b *jsondoc.Builder, _ int, object jsondoc.Value) error {
		b.WithMember(object, name, v)
		return nil
	})
	return c.editor.Buf, err
}
