// Package codec provides Lua libraries that encode and decode data. They have the interfaces, the results and the error
// messages of Lua CJSON 2.1.0 (cjson), lua-cmsgpack 0.4.0 (cmsgpack) and Roberto Ierusalimschy's struct library
// (struct). Every function counts its work and its memory toward the limits of the run.
package codec

import "github.com/troupedb/troupe/coordinator/lua"

// maxDepth bounds the nesting of values, whatever the settings are. The C libraries overflow Lua's stack at this depth.
const maxDepth = 7990

// Open adds the libraries to the globals of s. Scripts can change the settings of cjson, so a host should restore them
// to DefaultJSON after each run.
func Open(s *lua.State, settings *JSONSettings) {
	*settings = DefaultJSON()
	s.Define(s.Globals, "cjson", settings.library(s).Value())
	s.Define(s.Globals, "cmsgpack", msgpackLibrary(s).Value())
	s.Define(s.Globals, "struct", s.NewLibrary(structFunctions).Value())
}

func isAlpha(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' }
func isDigit(c byte) bool { return '0' <= c && c <= '9' }
