package script

import (
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// maxRegistered bounds the total size of the function names and descriptions in one library.
const maxRegistered = 256 << 10

// registry holds the functions that a library's code has registered.
type registry struct {
	functions []Function
	callbacks []*lua.LFunction // in the order of functions
	names     map[string]bool
	bytes     int
}

// registration holds the arguments of redis.register_function.
type registration struct {
	Function
	named    bool
	callback *lua.LFunction
}

// register implements redis.register_function.
func (h *host) register(L *lua.LState) int {
	var r registration
	reason := "wrong number of arguments to redis.register_function"
	switch {
	case h.loading == nil:
		reason = "redis.register_function can only be called on FUNCTION LOAD command"
	case L.GetTop() == 1:
		reason = r.readNamed(L.Get(1))
	case L.GetTop() == 2:
		reason = r.readPositional(L.Get(1), L.Get(2))
	}
	if reason == "" {
		reason = h.loading.add(&r)
	}
	if reason != "" {
		h.m.raiseRedisError(L, reason)
	}
	return 0
}

// add registers a function. Like the methods of registration, it returns an error message, or "" on success.
func (reg *registry) add(r *registration) (reason string) {
	if reg.bytes += len(r.Name); r.Description != nil {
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
	reg.functions, reg.callbacks = append(reg.functions, r.Function), append(reg.callbacks, r.callback)
	return ""
}

func (r *registration) readPositional(name, callback lua.LValue) (reason string) {
	if r.Name, r.named = toText(name); !r.named {
		return "first argument to redis.register_function must be a string"
	}
	if r.callback, _ = callback.(*lua.LFunction); r.callback == nil {
		return "second argument to redis.register_function must be a function"
	}
	return ""
}

func (r *registration) readNamed(arguments lua.LValue) (reason string) {
	t, ok := arguments.(*lua.LTable)
	if !ok {
		return "calling redis.register_function with a single argument is only applicable to Lua table (representing " +
			"named arguments)."
	}
	for k, v := t.Next(lua.LNil); k != lua.LNil; k, v = t.Next(k) {
		key, ok := toText(k)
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
	case r.callback == nil:
		return "redis.register_function must get a callback argument"
	}
	return ""
}

func (r *registration) readArgument(key string, v lua.LValue) (reason string) {
	switch key {
	case "function_name":
		if r.Name, r.named = toText(v); !r.named {
			return "function_name argument given to redis.register_function must be a string"
		}
	case "description":
		text, ok := toText(v)
		if !ok {
			return "description argument given to redis.register_function must be a string"
		}
		r.Description = &text
	case "callback":
		if r.callback, _ = v.(*lua.LFunction); r.callback == nil {
			return "callback argument given to redis.register_function must be a function"
		}
	case "flags":
		list, ok := v.(*lua.LTable)
		if !ok {
			return "flags argument to redis.register_function must be a table representing function flags"
		}
		for i := 1; list.RawGetInt(i) != lua.LNil; i++ {
			name, _ := toText(list.RawGetInt(i))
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
