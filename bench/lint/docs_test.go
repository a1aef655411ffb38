package lint

import (
	"go/ast"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// declaredNames returns the names that the repository declares, both alone and qualified by their package or type.
func declaredNames(t *testing.T) map[string]bool {
	names := map[string]bool{}
	add := func(scope string, idents ...*ast.Ident) {
		for _, id := range idents {
			names[scope], names[id.Name], names[scope+"."+id.Name] = true, true, true
		}
	}
	for _, s := range sources(t) {
		pkg, lastType := s.file.Name.Name, ""
		ast.Inspect(s.file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				if n.Recv == nil {
					add(pkg, n.Name)
					return false
				}
				for part := range ast.Preorder(n.Recv.List[0].Type) {
					if receiver, ok := part.(*ast.Ident); ok {
						add(receiver.Name, n.Name)
					}
				}
				return false
			case *ast.TypeSpec:
				lastType = n.Name.Name
				add(pkg, n.Name)
			case *ast.ValueSpec:
				add(pkg, n.Names...)
			case *ast.Field:
				add(lastType, n.Names...)
			case *ast.SelectorExpr: // This covers the types of other modules.
				if qualifier, ok := n.X.(*ast.Ident); ok {
					add(qualifier.Name, n.Sel)
				}
			}
			return true
		})
		names[filepath.Base(s.path)] = true
	}
	return names
}

var (
	codeSpan      = regexp.MustCompile("`([\\w./]+)`")
	sourcePath    = regexp.MustCompile(`^(actors|bench|cmd|coordinator|gateway|proto|shard)/`)
	qualifiedName = regexp.MustCompile(`^[A-Za-z]\w*(\.\w+)+$`)
	mixedCaseName = regexp.MustCompile(`^(\w*[a-z][A-Z]|[A-Z][a-z])\w*$`)
	dataFile      = regexp.MustCompile(`\.(conf|jsonl?|md|mod|pml|proto|rdb|secret|txt)$`)
)

// TestDocumentedNamesExist checks the paths and Go identifiers that the pages for developers mention.
func TestDocumentedNamesExist(t *testing.T) {
	root, names := moduleRoot(t), declaredNames(t)
	exists := func(name string) bool {
		switch {
		case sourcePath.MatchString(name):
			_, err := os.Stat(filepath.Join(root, name))
			return err == nil
		case name == strings.ToUpper(name): // It is a command, such as JSON.GET.
			return true
		case qualifiedName.MatchString(name) && !dataFile.MatchString(name):
			parts := strings.Split(name, ".")
			return names[strings.Join(parts[:2], ".")] && names[strings.Join(parts[len(parts)-2:], ".")]
		}
		return !mixedCaseName.MatchString(name) || names[name]
	}
	pages, _ := filepath.Glob(filepath.Join(root, "docs/internals/*.md")) // The pattern is valid.
	for _, page := range append(pages, filepath.Join(root, "docs/architecture.md")) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range codeSpan.FindAllStringSubmatch(string(text), -1) {
			if !exists(match[1]) {
				t.Errorf("%s mentions %s, which does not exist", filepath.Base(page), match[1])
			}
		}
	}
}
