package script

import (
	"os"
	"strings"
	"testing"

	"github.com/troupedb/troupe/coordinator/lua"
	"github.com/troupedb/troupe/shard/reply"
)

// hostileScripts holds attempts to escape the sandbox or to break the interpreter. Each must fail or have no effect.
// They also seed the fuzzer.
var hostileScripts = []string{
	"os.exit()", "io.open('/etc/passwd')", "require('os')", "dofile('/etc/passwd')",
	"loadfile('/etc/passwd')()", "package.loadlib('x','y')", "debug.getinfo(1)",
	"return loadstring('\\27Lua\\81\\0')()", "return load(function() return '\\27Lua' end)()",
	"getmetatable('').__index=nil", "getmetatable('').__index=function() return 1 end",
	"setmetatable(string,{})", "string.rep=nil", "rawset(string,'rep',nil)", "_G._G=nil",
	"getmetatable(_G).__index=nil", "setmetatable(_G,nil)", "table.insert(redis,1)",
	"table.sort(redis)", "table.remove(_G)", "redis.call=print", "rawset(redis,'call',nil)",
	"for k in pairs(_G) do rawset(_G,k,nil) end", "cjson.decode=nil", "math.random=nil",
	"getfenv(1)", "setfenv(1,{})", "newproxy(true)", "string.dump(function() end)",
	"return collectgarbage('stop')", "coroutine.yield()", "coroutine.wrap(coroutine.yield)()",
	"local co co=coroutine.create(function() coroutine.resume(co) end) coroutine.resume(co)",
	"coroutine.wrap(function() setmetatable({},{__index=function() coroutine.yield() end}).x() end)()",
	"coroutine.wrap(function() for k in function() coroutine.yield(1) return nil end do end end)()",
	"coroutine.wrap(function() table.sort({3,2,1},function() coroutine.yield() end) end)()",
	"coroutine.wrap(function() string.gsub('abc','.',function() coroutine.yield() end) end)()",
	"coroutine.wrap(function() pcall(function() coroutine.yield() end) end)()",
	"local c=coroutine.wrap(function() error(coroutine.running()) end) pcall(c) c()",
	"local function f() return pcall(f) end return f()",
	"local function f() return xpcall(f,f) end return f()",
	"local t=setmetatable({},{}) getmetatable(t).__index=t return t.x",
	"local t={} t.__index=function(t,k) return t[k] end setmetatable(t,t) return t.x",
	"local t={} setmetatable(t,{__tostring=function() return t end}) return tostring(tostring(t))",
	"local t={} t[t]=t t.err=t return t", "local t={} t.map=t return t",
	"return {verbatim_string={format='',string=''}}", "return {double='x',big_number=1,ok={},err={}}",
	"return cjson.decode(string.rep('[',100000))", "return cjson.decode(string.rep('{\"a\":',5000))",
	"local t={} t[1]=t return cjson.encode(t)", "local t={} t[1]=t return cmsgpack.pack(t)",
	"return cmsgpack.unpack(string.rep('\\145',100000))", "return cmsgpack.unpack('\\223\\255\\255\\255\\255')",
	"return struct.unpack('c2147483647','x')", "return struct.pack('c0',string.rep('x',100))",
	"return struct.unpack('!2147483648i','x')", "return string.format('%99.99f',1e308)",
	"return string.rep('%s',100):format(unpack({},1,100))", "return unpack({},-2^63,2^63)",
	"return unpack({},2^31,2^31+5)", "return select(-2^63,1)", "return ('x'):rep(2^63)",
	"return string.byte('x',-2^63,2^63)", "return ('x'):sub(2^63,-2^63)", "return table.concat({},'',-2^63,2^63)",
	"return table.concat({},'',2^53,2^53+10)", "for i=1,2^53 do break end", "return math.random(2^53)",
	"return math.random(-2^63,2^63)", "return bit.lshift(1,2^40)", "return bit.tohex(1,-2^31)",
	"return tonumber(string.rep('9',10000))", "return tonumber('0x'..string.rep('f',10000))",
	"table.insert({},2^53,1)", "table.insert({1},-5,1)", "table.remove({1,2},-1)", "local t={} t[-2^53]=1 return #t",
	"local t={} for i=1,10 do t[2^i]=i end return #t", "return #setmetatable({},{__len=function() return {} end})",
	"redis.call('raw','*3\\r\\n:1\\r\\n')", "redis.call('raw','')", "redis.call('raw','garbage')",
	"redis.call('raw','$-5\\r\\n')", "redis.call('raw','$999999999999\\r\\n')", "redis.call('raw','*99999999\\r\\n')",
	"redis.setresp(3) redis.call('raw','%1\\r\\n_\\r\\n_\\r\\n') return 1",
	"redis.setresp(3) return redis.call('raw','=5\\r\\ntxt:a\\r\\n')",
	"redis.setresp(3) redis.call('raw','=1\\r\\na\\r\\n')",
	"#!lua flags=\nreturn 1", "#!", "#!lua  \n", "goto x ::x:: return 1", "return ...",
	"local function f(...) return f(...,1) end f()",
	"return " + strings.Repeat("(", 5000) + "1" + strings.Repeat(")", 5000),
	"return " + strings.Repeat("-", 1) + strings.Repeat(" -", 10000) + "1",
	"return " + strings.Repeat("1+", 20000) + "1", "return " + strings.Repeat("'a'..", 20000) + "'b'",
	"return " + strings.Repeat("{", 10000) + strings.Repeat("}", 10000),
	strings.Repeat("do ", 10000) + strings.Repeat(" end", 10000),
	"local " + strings.Repeat("a,", 300) + "a = 1", "return f" + strings.Repeat("()", 10000),
	strings.Repeat("if x then elseif ", 3000), strings.Repeat("local a=1 ", 300),
	"local function a() " + strings.Repeat("local function b() ", 100) + strings.Repeat("end ", 101),
	"return {" + strings.Repeat("1,", 100000) + "}", "x='" + strings.Repeat("a", 100000), "--[[", "return [==[", "\x00",
	"\xff\xfe",
}

// canaryScript is a harmless script whose result shows whether an interpreter is still intact.
const canaryScript = `local s=('x'):rep(2) local t={3,1,2} table.sort(t)
	return {s, t[1], tostring(1/3), type(redis.call), cjson.encode({1}), math.random(100), pcall(error)}`

// tryScript runs a script in both RESP versions and returns the last reply.
func tryScript(t *testing.T, e *Engine, body string, echoOnly bool) (got string) {
	t.Helper()
	for proto := uint8(2); proto <= 3; proto++ {
		out := reply.Writer{Proto: proto}
		req := Request{
			Body: []byte(body), Keys: [][]byte{[]byte("k")}, Args: [][]byte{[]byte("1"), nil},
			Caller: &fakeCaller{echoOnly: echoOnly},
		}
		if err := e.Run(&req, &out); err != nil {
			t.Fatalf("%.300s: %v", body, err)
		}
		got = string(out.Buf)
	}
	return got
}

func TestHostile(t *testing.T) {
	e := New(Options{MemoryLimit: 8 << 20, MaxSteps: 1_000_000})
	want := eval(t, New(Options{}), canaryScript, Request{})
	before := openFiles(t)
	for _, body := range hostileScripts {
		recovered := e.Recovered()
		got := tryScript(t, e, body, false)
		malformed := strings.Contains(body, "'raw'") && strings.Contains(got, errPanic.Error())
		if n := e.Recovered() - recovered; n != 0 && !malformed {
			t.Errorf("%.200s: recovered %d panics, replied %.200q", body, n, got)
		}
		if after := eval(t, e, canaryScript, Request{}); after != want {
			t.Errorf("after %.200s: %q, want %q", body, after, want)
		}
	}
	if after := openFiles(t); after > before {
		t.Errorf("open files rose from %d to %d", before, after)
	}
}

// openFiles counts this process's file descriptors.
func openFiles(t *testing.T) int {
	entries, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return 0
	}
	return len(entries)
}

func FuzzScript(f *testing.F) {
	for _, body := range hostileScripts {
		if len(body) < 4096 {
			f.Add(body)
		}
	}
	for _, name := range []string{"errors", "values", "libraries"} {
		text, err := os.ReadFile("testdata/" + name + ".lua")
		if err != nil {
			f.Fatal(err)
		}
		for _, body := range strings.Split(string(text), "\n---\n") {
			f.Add(body)
		}
	}
	e := New(Options{MemoryLimit: 8 << 20, MaxSteps: 100_000})
	f.Fuzz(func(t *testing.T, body string) {
		before := e.Recovered()
		got := tryScript(t, e, body, true)
		if e.Recovered() != before {
			t.Fatalf("recovered a panic in %q, replied %.200q", body, got)
		}
		if len(got) == 0 {
			t.Fatalf("no reply to %q", body)
		}
	})
}

// sandboxCorpus maps each class of Lua vulnerability found in Redis to test cases. A case is a script and a substring
// that its reply must contain.
var sandboxCorpus = map[string][][2]string{
	"escape through libraries (CVE-2022-0543)": {
		{"return package.loadlib('liblua5.1.so.0','luaopen_io')", "nonexistent global variable 'package'"},
		{"return loadstring('return os.execute()')()", "attempt to call"},
		{"return loadstring(string.dump(function() end))()", "attempt to call a nil value"},
	},
	"code injection for later users (CVE-2022-24735, CVE-2025-46818)": {
		{"getmetatable(setmetatable({},_G)).tostring=error", lua.ReadOnlyMessage},
		{"getmetatable(setmetatable({},string)).rep=error", lua.ReadOnlyMessage},
		{"rawset(getmetatable(setmetatable({},redis)),'call',1)", lua.ReadOnlyMessage},
		{"getmetatable(setmetatable({},getmetatable(_G))).__index=error", lua.ReadOnlyMessage},
		{"getmetatable('').__index.rep=error", lua.ReadOnlyMessage},
		{"local _,t=pairs(string) t.rep=error", lua.ReadOnlyMessage},
		{"table.foreach(_G,function(k,v) if k=='string' then v.rep=error end end)", lua.ReadOnlyMessage},
		{"setmetatable(cjson.null,{})", "table expected"},
		{"setfenv(0,{})", "nonexistent global variable 'setfenv'"},
	},
	"integer overflows (CVE-2024-31449, CVE-2025-46817, CVE-2020-14147)": {
		{"return bit.tohex(65535,-2147483648)", "0000FFFF"},
		{"return {unpack({1,2,3},-2,2147483647)}", "too many results"},
		{"return {unpack({1,2,3},-2147483648,-2)}", "too many results"},
		{"return struct.pack('>I2147483648','10')", "-ERR"},
	},
	"parser and garbage collector (CVE-2024-46981, CVE-2025-46819, CVE-2025-49844)": {
		{"local s=('='):rep(10000) return loadstring('return ['..s..'[x]'..s..']')()", "$1\r\nx"},
		{"return {loadstring(('('):rep(10000))}", "*0"},
		{"local n=0 return load(function() collectgarbage() n=n+1 return ({'return ','7'})[n] end)()", ":7"},
		{"return newproxy(true)", "nonexistent global variable 'newproxy'"},
	},
	"cjson and cmsgpack bombs (CVE-2022-24834)": {
		{"local t={('x'):rep(1000)} for i=1,40 do t={t,t} end return cjson.encode(t)", "-ERR"},
		{"local t={('x'):rep(1000)} for i=1,14 do t={t,t,t,t,t} end return cmsgpack.pack(t)", "-ERR"},
		{"cjson.encode_sparse_array(false,0) return cjson.encode({[2^30]=1})", "-ERR"},
		{"cjson.decode_max_depth(2^30) return cjson.decode(('['):rep(2e6))", "-ERR"},
		{`return cmsgpack.unpack('\221\127\255\255\255')`, "-ERR"},
	},
	"replies that inject RESP": {
		{`error('a\r\n+OK')`, "a  +OK"}, {`error({err='a\0\r\n+OK'})`, "-a"}, {`return {err='a\r\n+OK'}`, "a  +OK"},
		{`return {ok='a\r\n+OK'}`, "a  +OK"}, {`return redis.error_reply('E a\r\n+OK')`, "a  +OK"},
		{`return {big_number='1\r\n+OK'}`, "1  +OK"}, {`loadstring('error()','=a\r\n+OK')()`, "a  +OK"},
		{`return _G['a\r\n+OK']`, "a  +OK"}, {`return 1 'a\r\n+OK'`, "a  +OK"},
	},
}

// TestSandbox runs sandboxCorpus both as scripts and as functions. Each case must produce exactly one reply and must
// not affect the next run.
func TestSandbox(t *testing.T) {
	for _, run := range []func(testing.TB, *Engine, string, Request) string{eval, evalAsFunction} {
		e := New(Options{MemoryLimit: 8 << 20, MaxSteps: 1_000_000})
		want := run(t, e, canaryScript, Request{})
		for class, scripts := range sandboxCorpus {
			for _, s := range scripts {
				got := run(t, e, s[0], Request{})
				if _, rest := reply.Parse([]byte(got)); !strings.Contains(got, s[1]) || len(rest) > 0 {
					t.Errorf("%s: %s replied %.200q, want %q", class, s[0], got, s[1])
				}
				if after := run(t, e, canaryScript, Request{}); after != want || e.Recovered() > 0 {
					t.Fatalf("%s: after %s: %q and %d panics", class, s[0], after, e.Recovered())
				}
			}
		}
	}
}

func FuzzLibrary(f *testing.F) {
	f.Add("local n=0 redis.register_function{function_name='f',flags={'no-writes'},callback=function(k) n=n+#k " +
		"return n end}")
	f.Add("local r=redis r.register_function('f',function() r.register_function('g',print) end)")
	e := New(Options{MemoryLimit: 8 << 20, MaxSteps: 1_000_000})
	f.Fuzz(func(t *testing.T, code string) {
		if l, err := e.ReadLibrary("#!lua name=l\n" + code); err == nil {
			fcall(e, l, Request{Caller: &fakeCaller{echoOnly: true}})
		}
		if e.Recovered() > 0 {
			t.Fatal("the interpreter recovered from a panic")
		}
	})
}
