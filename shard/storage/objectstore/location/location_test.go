package location

import (
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for url, want := range map[string]Location{
		"/mnt/backups":       {Dir: "/mnt/backups"},
		"s3://backups":       {Bucket: "backups"},
		"s3://backups/":      {Bucket: "backups"},
		"s3://backups/shop":  {Bucket: "backups", Prefix: "shop/"},
		"s3://a.b-c/eu/shop": {Bucket: "a.b-c", Prefix: "eu/shop/"},
		"s3://backups/shop/": {Bucket: "backups", Prefix: "shop/"},
	} {
		if got, err := Parse(url); got != want || err != nil {
			t.Errorf("Parse(%q) = %+v, %v; want %+v", url, got, err, want)
		}
	}
}

func TestParseRefusesWithoutQuoting(t *testing.T) {
	for _, url := range []string{
		"", "hunter2", "s3://", "s3:///hunter2", "https://hunter2/backups", "s3://hunter2:9000/backups",
		"s3://key:hunter2@backups/shop", "s3://key/hunter2@backups", "s3://backups/shop?secret=hunter2",
		"s3://backups#hunter2", "s3://backups//hunter2", "s3://backups/../hunter2", "s3://backups/.",
		"s3://backups/hunter2\n",
	} {
		if _, err := Parse(url); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("Parse(%q): %v", url, err)
		}
	}
}
