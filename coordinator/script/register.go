package script

import (
	"strings"

	"github.com/troupedb/troupe/coordinator/lua"
)

// maxRegistered bounds the total size of the function names and descriptions in one library.
const maxRegistered = 256 << 10

// registry holds the functions that a library's code has registered.
type registry struct {
	functions []Function
	callbacks *lua.Table // in the order of functions
	names     map[string]bool
	bytes     int
}

// registration holds the arguments of redis.register_function.
type registration struct {
	Function
	s        *lua.State
	named    bool
	callback lua.Value
}

// register implements redis.register_function.
func (h *host) register(s *lua.State) int {
	r := registration{s: s}
	reason := "wrong number of arguments to redis.register_function"
	switch {
	case h.loading == nil:
		reason = "redis.register_function can only be called on FUNCTION LOAD command"
	case s.Top() == 1:
		reason = r.readNamed(s.Arg(1))
	case s.Top() == 2:
		reason = r.readPositional(s.Arg(1), s.Arg(2))
	}
	if reason == "" {
		reason = h.loading.add(&r)
	}
	if reason != "" {
		raiseRedisError(s, reason)
	}
	return 0
}

// add registers a function. Like the methods of registration, it returns an error message, or "" on success.
func (reg *registry) add(r *registration) (reason string) {
	reg.bytes += len(r.Name)
	if r.Description != nil {
		reg.bytes += len(*r.Description)
	}
	switch {
	case !isName(r.Name):
		return errInvalidName
	case reg.names[r.Name]:
		return "Function already exists in the library"
	case reg.bytes > maxRegistered:
		return "the function names and descriptions in the library are too long"
	}
	reg.names[r.Name] = true
	reg.functions = append(reg.functions, r.Function)
	r.s.SetInt(reg.callbacks, len(reg.functions), r.callback)
	return ""
}

func (r *registration) readPositional(name, callback lua.Value) (reason string) {
	if r.Name, r.named = r.text(name); !r.named {
		return "first argument to redis.register_function must be a string"
	}
	r.callback = callback
	if callback.Function() == nil {
		return "second argument to redis.register_function must be a function"
	}
	return ""
}

func (r *registration) readNamed(arguments lua.Value) (reason string) {
	t := arguments.Table()
	if t == nil {
		return "calling redis.register_function with a single argument is only applicable to Lua table (representing " +
			"named arguments)."
	}
	for k, v := range r.s.All(t) {
		key, ok := r.text(k)
		if !ok {
			return "named argument key given to redis.register_function is not a string"
		}
		if reason := r.readArgument(strings.ToLower(key), v); reason != "" {
			return reason
		}
	}
	switch {
	case !r.named:
		return "redis.register_function must get a function name argument"
	case r.callback.IsNil():
		return "redis.register_function must get a callback argument"
	}
	return ""
}

func (r *registration) readArgument(key string, v lua.Value) (reason string) {
	switch key {
	case "function_name":
		if r.Name, r.named = r.text(v); !r.named {
			return "function_name argument given to redis.register_function must be a string"
		}
	case "description":
		text, ok := r.text(v)
		if !ok {
			return "description argument given to redis.register_function must be a string"
		}
		r.Description = &text
	case "callback":
		r.callback = v
		if v.Function() == nil {
			return "callback argument given to redis.register_function must be a function"
		}
	case "flags":
		list := v.Table()
		if list == nil {
			return "flags argument to redis.register_function must be a table representing function flags"
		}
		for i := 1; !r.s.GetInt(list, i).IsNil(); i++ {
			name, _ := r.text(r.s.GetInt(list, i))
			flag := flagNamed(strings.ToLower(name))
			if flag == 0 {
				return "unknown flag given"
			}
			r.Flags |= flag
		}
	default:
		return "unknown argument given to redis.register_function"
	}
	return ""
}

// text returns a copy of a string, or the text of a number.
func (r *registration) text(v lua.Value) (string, bool) {
	v = r.s.ToString(v)
	r.s.Work(1 + len(v.Text()))
	return strings.Clone(v.Text()), !v.IsNil()
}
