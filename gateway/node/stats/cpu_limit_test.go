package stats

import (
	"testing"
	"testing/fstest"
)

func TestMillicores(t *testing.T) {
	for want, files := range map[int64]map[string]string{
		4000: {"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/cpu.max": "max 100000\n"},
		500:  {"proc/self/cgroup": "0::/pod/node\n", "sys/fs/cgroup/pod/cpu.max": "50000 100000\n"},
		100: {
			"proc/self/cgroup":                            "3:memory:/a\n2:cpu,cpuacct:/a\n",
			"sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us":  "10000\n",
			"sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us": "100000\n",
		},
	} {
		root := fstest.MapFS{}
		for name, text := range files {
			root[name] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := Millicores(root, 4); got != want {
			t.Errorf("%v: %d millicores, want %d", files, got, want)
		}
	}
}
