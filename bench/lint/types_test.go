package lint

import (
	"go/ast"
	"maps"
	"slices"
	"testing"
)

const (
	maxFields  = 15
	maxMethods = 25
)

// size is how many fields and methods a type has.
type size struct{ fields, methods int }

// largeTypes are larger than they should be, with their sizes. A number here may only fall:
// cut a type along its states before you add to it.
var largeTypes = map[string]size{
	"actors/membership.Config":      {18, 4},
	"actors/membership.Membership":  {14, 29},
	"actors/transport.Transport":    {25, 31},
	"bench/load.Config":             {37, 11},
	"bench/load.run":                {7, 29},
	"bench/load/drive.steadyClient": {16, 9},
	"bench/sim.Stats":               {25, 1},
	"bench/sim.World":               {17, 36},
	"bench/sim.client":              {7, 40},
	"bench/sim.op":                  {19, 4},
	"bench/sim.process":             {14, 31},
	"coordinator.Coordinators":      {10, 30},
	"coordinator/catalog.State":     {13, 59},
	"coordinator/cluster.Cluster":   {31, 98},
	"coordinator/cluster.Options":   {21, 2},
	"coordinator/saga.Call":         {16, 3},
	"coordinator/saga.Coordinator":  {19, 49},
	"coordinator/script.vm":         {19, 180},
	"gateway.Config":                {19, 1},
	"gateway/netloop.loop":          {21, 20},
	"gateway/peer.Net":              {18, 39},
	"gateway/peer.stream":           {19, 22},
	"gateway/pubsub.Hub":            {17, 46},
	"gateway/session.Server":        {21, 38},
	"shard/command.Row":             {20, 14},
	"shard/data.Arena":              {12, 39},
	"shard/data/listpack.Pack":      {0, 30},
	"shard/data/quicklist.List":     {7, 35},
	"shard/data/ranktree.Tree":      {4, 31},
	"shard/engine.Engine":           {16, 101},
	"shard/keyspace.Keyspace":       {25, 109},
	"shard/locks.Table":             {13, 31},
	"shard/replica.Replica":         {25, 38},
	"shard/wal.Log":                 {19, 22},
}

func TestTypesAreSmall(t *testing.T) {
	sizes := typeSizes(t)
	for _, name := range slices.Sorted(maps.Keys(sizes)) {
		has, listed := sizes[name], largeTypes[name]
		most := size{max(maxFields, listed.fields), max(maxMethods, listed.methods)}
		if has.fields > most.fields || has.methods > most.methods {
			t.Errorf("%s: %d fields and %d methods, more than %d and %d: cut it along its states",
				name, has.fields, has.methods, most.fields, most.methods)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(largeTypes)) {
		has, listed := sizes[name], largeTypes[name]
		switch {
		case has.fields <= maxFields && has.methods <= maxMethods:
			t.Errorf("%s is small enough now: take it out of largeTypes in bench/lint/types_test.go", name)
		case has.fields < listed.fields || has.methods < listed.methods:
			t.Errorf("%s is smaller than it was: lower its numbers in largeTypes in bench/lint/types_test.go to {%d, %d}",
				name, has.fields, has.methods)
		}
	}
}

// typeSizes returns the sizes of the module's types by folder and name, without those of
// tests and of generated files. A method that has a form for each system counts once.
func typeSizes(t *testing.T) map[string]size {
	sizes, seen := map[string]size{}, map[string]bool{}
	for _, s := range sources(t) {
		if s.test() || s.generated() {
			continue
		}
		for _, d := range s.file.Decls {
			switch d := d.(type) {
			case *ast.FuncDecl:
				name := receiver(d)
				if method := s.dir() + "." + name + "." + d.Name.Name; name != "" && !seen[method] {
					seen[method] = true
					had := sizes[s.dir()+"."+name]
					sizes[s.dir()+"."+name] = size{had.fields, had.methods + 1}
				}
			case *ast.GenDecl:
				for _, spec := range d.Specs {
					if spec, ok := spec.(*ast.TypeSpec); ok {
						had := sizes[s.dir()+"."+spec.Name.Name]
						sizes[s.dir()+"."+spec.Name.Name] = size{max(had.fields, fields(spec.Type)), had.methods}
					}
				}
			}
		}
	}
	return sizes
}

// receiver returns the name of a method's type, "" for a function.
func receiver(f *ast.FuncDecl) string {
	if f.Recv == nil {
		return ""
	}
	of := f.Recv.List[0].Type
	if star, ok := of.(*ast.StarExpr); ok {
		of = star.X
	}
	switch generic := of.(type) {
	case *ast.IndexExpr:
		of = generic.X
	case *ast.IndexListExpr:
		of = generic.X
	}
	return of.(*ast.Ident).Name
}

// fields counts those of a struct; an embedded one is one.
func fields(of ast.Expr) (n int) {
	if of, ok := of.(*ast.StructType); ok {
		for _, f := range of.Fields.List {
			n += max(1, len(f.Names))
		}
	}
	return n
}
