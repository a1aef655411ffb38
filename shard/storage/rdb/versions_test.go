package rdb_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/enginetest"
)

// TestFilesFromOtherRedisVersions loads the files that testdata/make.sh generated with other Redis versions.
func TestFilesFromOtherRedisVersions(t *testing.T) {
	h := enginetest.New(t, shard.Commands())
	h.DoArgs("SET", "text", "some text")
	h.DoArgs("SET", "int", "-70000")
	h.DoArgs("SET", "compressed", strings.Repeat("again and again ", 20))
	for i := 1; i <= 40; i++ {
		n := fmt.Sprint(i)
		h.DoArgs("RPUSH", "list", "element "+n, n, fmt.Sprint(i*i*i*i*100000))
		h.DoArgs("HSET", "hash", "field "+n, n)
		h.DoArgs("SADD", "ints", fmt.Sprint(i*70000))
		h.DoArgs("SADD", "texts", "member "+n)
		h.DoArgs("ZADD", "zset", n+".5", "member "+n)
	}
	h.DoArgs("RPUSH", "long list", strings.Repeat("x", 9000), "short")
	h.DoArgs("HSET", "large hash", "field", strings.Repeat("y", 100))
	h.DoArgs("ZADD", "large zset", "1e300", strings.Repeat("z", 100), "-inf", "a", "inf", "b")
	h.DoArgs("SADD", "few", "a", "b", "1")
	h.DB = 5
	h.DoArgs("SET", "five", "5")
	h.DoArgs("EXPIREAT", "five", "2000000000")
	files, err := filepath.Glob("testdata/*.rdb")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, name := range files {
		t.Run(filepath.Base(name), func(t *testing.T) {
			file, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			keyspaces, s, err := load(file, h.Now, h.Config)
			if err != nil {
				t.Fatal(err)
			}
			checkSameKeys(t, h.Engine.KS, keyspaces)
			t.Logf("%+v", *s)
		})
	}
}
