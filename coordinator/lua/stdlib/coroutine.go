package stdlib

import "github.com/troupedb/troupe/coordinator/lua"

var coroutineFunctions = lua.Functions{
	"create":  func(s *lua.State) int { return s.Return(newCoroutine(s).Value()) },
	"resume":  resume,
	"running": running,
	"status":  func(s *lua.State) int { return s.Return(lua.String(checkCoroutine(s).Status().String())) },
	"wrap":    wrap,
	"yield":   (*lua.State).Yield,
}

func newCoroutine(s *lua.State) *lua.Coroutine {
	if f := s.Arg(1).Function(); f == nil || f.IsNative() {
		s.FailArgument(1, "Lua function expected")
	}
	return s.NewCoroutine(s.Arg(1))
}

func checkCoroutine(s *lua.State) *lua.Coroutine {
	c := s.Arg(1).Coroutine()
	if c == nil {
		s.FailArgument(1, "coroutine expected")
	}
	return c
}

func resume(s *lua.State) int {
	s.Insert(2, lua.Bool(s.Resume(checkCoroutine(s), s.Top()-1)))
	return s.Top() - 1
}

func running(s *lua.State) int {
	if c := s.Running(); c != nil {
		return s.Return(c.Value())
	}
	return s.Return(lua.Nil)
}

func wrap(s *lua.State) int {
	c := newCoroutine(s)
	return s.Return(s.NewNative(func(s *lua.State) int {
		if s.Resume(c, s.Top()) {
			return s.Top()
		}
		if text := s.ToString(s.Arg(1)); !text.IsNil() {
			s.Fail(1, text.Text())
		}
		s.Raise(s.Arg(1))
		return 0
	}, c.Value()))
}
