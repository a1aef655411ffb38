package conformance

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
)

// modulesTestdata holds the cases that are recorded from a redis-server with modules.
const modulesTestdata = "testdata-modules"

var moduleArgs = []string{"--preview", "--enable-debug-command", "yes"}

func moduleFiles(t *testing.T) []*File {
	t.Helper()
	files, err := Load(modulesTestdata)
	if err != nil || len(files) == 0 {
		t.Fatalf("%d case files: %v", len(files), err)
	}
	return files
}

func TestTargetEqualsModulesGolden(t *testing.T) {
	if *rewrite {
		t.Skip("skipped with -rewrite")
	}
	t.Run("one node", func(t *testing.T) {
		Run(t, NewPool(target.Start(t, target.Options{Args: moduleArgs, Shadows: true}).Addr), moduleFiles(t))
	})
	t.Run("three nodes", func(t *testing.T) {
		nodes, _ := startNodes(t, make([]string, 3), moduleArgs...)
		Run(t, NewPool(nodes[1].Addr), moduleFiles(t))
	})
}

func TestModulesGoldenEqualsLiveRedis(t *testing.T) {
	checkGoldenFiles(t, moduleFiles(t), 1, func(t *testing.T, _ startFunc) string {
		return target.StartRedis8WithModules(t, "--enable-debug-command", "yes").Addr
	})
}

// TestModuleCommandsHaveCases checks that --preview adds commands, and that a case sends each of them.
func TestModuleCommandsHaveCases(t *testing.T) {
	exposed := fetchCommandSpecs(t, target.Start(t, target.Options{}).Addr)
	all := fetchCommandSpecs(t, target.Start(t, target.Options{Args: moduleArgs}).Addr)
	if len(all) == len(exposed) {
		t.Error("--preview adds no commands")
	}
	covered := coveredCommands(moduleFiles(t))
	for name := range all {
		if exposed[name].name == "" && !covered[strings.ToLower(name)] {
			t.Errorf("%s has no differential case", name)
		}
	}
}
