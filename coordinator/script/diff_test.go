package script

import (
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/reply"
)

// TestAgainstRedis runs every script in testdata/*.lua on both a redis-server and this package, and compares the
// replies byte for byte. The scripts in a file are separated by "---" lines.
func TestAgainstRedis(t *testing.T) {
	slowtest.Skip(t)
	s := startRedis(t)
	e := New(Options{})
	files, err := os.ReadDir("testdata")
	if err != nil {
		t.Fatal(err)
	}
	scripts := 0
	for _, file := range files {
		if !strings.HasSuffix(file.Name(), ".lua") {
			continue
		}
		text, err := os.ReadFile("testdata/" + file.Name())
		if err != nil {
			t.Fatal(err)
		}
		for _, body := range strings.Split(string(text), "\n---\n") {
			scripts++
			compareWithRedis(t, s, e, file.Name(), strings.TrimSuffix(body, "\n"))
		}
	}
	if scripts < 100 {
		t.Errorf("found only %d scripts in testdata, want at least 100", scripts)
	}
	if e.Recovered() != 0 {
		t.Errorf("recovered %d panics", e.Recovered())
	}
}

func compareWithRedis(t *testing.T, s *server, e *Engine, name, body string) {
	keys := [][]byte{[]byte("k1"), []byte("k2")}
	args := [][]byte{[]byte("v1"), []byte("20"), []byte("0x10")}
	for proto := range uint8(4) {
		if proto < reply.RESP2 {
			continue
		}
		client, caller := s.dial(proto), s.forwarder()
		client.do([]byte("FLUSHALL"))
		command := [][]byte{[]byte("EVAL"), []byte(body), []byte("2")}
		want := client.do(append(append(command, keys...), args...)...)
		client.do([]byte("FLUSHALL"))
		out := reply.Writer{Proto: proto}
		err := e.Run(&Request{Body: []byte(body), Keys: keys, Args: args, Caller: caller}, &out)
		if err != nil || string(out.Buf) != string(want) {
			t.Errorf("%s, RESP%d\n%s\n got %q %v\nwant %q", name, proto, body, out.Buf, err, want)
		}
	}
}

// TestGlobals compares the names and types of the globals with those in Redis. It leaves out the version numbers, and
// Valkey's name for the redis library.
func TestGlobals(t *testing.T) {
	s := startRedis(t)
	body := `local out={}
		for k,v in pairs(_G) do
			if k~='server' then out[#out+1]=k..' '..type(v) end
			if type(v)=='table' and k~='server' and k~='_G' and k~='KEYS' and k~='ARGV' then
				for k2,v2 in pairs(v) do
					local shown = type(v2)=='function' and '' or ' '..tostring(v2)
					if type(v2)=='userdata' then shown=' userdata' end
					if k2:find('^REDIS_VERSION') then shown='' end
					out[#out+1]=k..'.'..k2..' '..type(v2)..shown
				end
			end
		end
		table.sort(out)
		return table.concat(out,'\n')`
	want := s.dial(2).do([]byte("EVAL"), []byte(body), []byte("0"))
	got := eval(t, New(Options{}), body, Request{})
	if got != string(want) {
		t.Errorf("globals differ\n got %s\nwant %s", got, want)
	}
}

// TestSyntaxErrors corrupts a script at random and verifies that SCRIPT LOAD returns the same reply as in Redis.
func TestSyntaxErrors(t *testing.T) {
	valid := strings.Split("local a , b = 1.5e+3 , 0xF \n function a . b : c ( x , ... ) return ... , - x ^ 2 end ; "+
		"--[=[ c ]=] \n "+
		`for i = 1 , # a do if not i then break elseif b then a [ i ] = 'x\65\n' else f { 1 , k = 2 ; [ 3 ] = nil } `+
		`end end `+
		"\r\n for k , v in f [[s]] do repeat local function g ( ) end until k .. v >= 1 end -- c \n"+
		" while ( a ) do do a : f ( ) end end", " ")
	tokens := append(slices.Clone(valid), "'", `"\300"`, "[[", "[=", "--[[", "1x", "1..2", "~", "!", "\x01", "\x00",
		"::", "\\", strings.Repeat("(", 199))
	client, e, r := startRedis(t).dial(2), New(Options{}), rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		text := slices.Clone(valid)
		switch i, token := r.IntN(len(text)), tokens[r.IntN(len(tokens))]; r.IntN(4) {
		case 0:
			text = append(text[:i], token)
		case 1:
			text[i] = token
		case 2:
			text[i] += token
		default:
			text[i] = ""
		}
		body := []byte(strings.Join(text, " "))
		got, err := e.Load(body)
		if err != nil {
			got = err.Error()
		}
		if want, _ := reply.Parse(client.do([]byte("SCRIPT"), []byte("LOAD"), body)); got != string(want.Bulk) {
			t.Errorf("%q\n got %q\nwant %q", body, got, want.Bulk)
		}
	}
}
