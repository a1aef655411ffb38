package lint

import (
	"go/ast"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	codeBlock    = regexp.MustCompile("(?s)```.*?```")
	heading      = regexp.MustCompile(`(?m)^#+ (.*)`)
	notInAnchor  = regexp.MustCompile(`[^\w -]`)
	relativeLink = regexp.MustCompile(`\]\(([\w./#-]+)\)`)
	// guideLink matches the part of an address that follows suggest.GuidesURL, possibly as the value of a verb.
	guideLink    = regexp.MustCompile(`(?:%s)?(\w+\.md#[\w-]+)`)
	runbookEntry = regexp.MustCompile("(?m)^#### `(\\w+)`$")
)

// proseOf returns the text of a file without its blocks of code.
func proseOf(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return codeBlock.ReplaceAllString(string(text), "")
}

// submatches returns the first group of every match.
func submatches(pattern *regexp.Regexp, text string) (groups []string) {
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		groups = append(groups, match[1])
	}
	return groups
}

// linkWorks reports whether a link that is relative to dir names a file, and one of its headings if it has an anchor.
func linkWorks(t *testing.T, dir, link string) bool {
	path, anchor, _ := strings.Cut(link, "#")
	path = filepath.Join(dir, path)
	_, err := os.Stat(path)
	if err != nil || anchor == "" {
		return err == nil
	}
	return slices.ContainsFunc(submatches(heading, proseOf(t, path)), func(title string) bool {
		return anchor == strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(title), ""), " ", "-")
	})
}

func TestLinksBetweenPagesWork(t *testing.T) {
	for _, pattern := range []string{"*.md", "*/*.md", "*/*/*.md"} {
		pages, _ := filepath.Glob(filepath.Join(moduleRoot(t), pattern)) // The patterns are valid.
		for _, page := range pages {
			for _, link := range submatches(relativeLink, proseOf(t, page)) {
				if link[0] == '#' {
					link = filepath.Base(page) + link
				}
				if !linkWorks(t, filepath.Dir(page), link) {
					t.Errorf("%s links to %s, which does not exist", page, link)
				}
			}
		}
	}
}

// TestLinksInAlertsWork checks the links in the advice of alerts, and in the chart's Prometheus rules. A test of
// gateway/admin/metrics checks that those are the rules that the binary prints.
func TestLinksInAlertsWork(t *testing.T) {
	root := moduleRoot(t)
	rules := proseOf(t, filepath.Join(root, "cmd/package/chart/generated/rules.yaml"))
	for _, rule := range strings.Split(rules, "- alert: ")[1:] {
		_, url, _ := strings.Cut(rule, "runbook_url: ")
		if !guideLink.MatchString(url) && !strings.Contains(url, "monitoring.md#{{ $labels.name }}") {
			t.Errorf("the rule %s does not link to a procedure", strings.Fields(rule)[0])
		}
	}
	links := submatches(guideLink, rules)
	for _, s := range alertSources(t) {
		links = append(links, submatches(guideLink, proseOf(t, filepath.Join(root, s.path)))...)
	}
	for _, link := range links {
		if !linkWorks(t, filepath.Join(root, "docs/operating"), link) {
			t.Errorf("an alert links to %s, which does not exist", link)
		}
	}
}

// TestRunbookMatchesAlerts checks that the runbook has an entry for each alert that the code can raise, and no others.
// An alert links to the entry with its name.
func TestRunbookMatchesAlerts(t *testing.T) {
	entries := submatches(runbookEntry, proseOf(t, filepath.Join(moduleRoot(t), "docs/operating/monitoring.md")))
	raised := map[string]bool{}
	for _, s := range alertSources(t) {
		for node := range ast.Preorder(s.file) {
			name := strings.Trim(alertName(node), `"`)
			if name != "" && !slices.Contains(entries, name) {
				t.Errorf("%s: the runbook has no entry for %s", s.position(node.Pos()), name)
			}
			raised[name] = true
		}
	}
	for _, name := range entries {
		if !raised[name] {
			t.Errorf("the runbook has an entry for %s, which is not an alert", name)
		}
	}
}

func alertSources(t *testing.T) []*source {
	return slices.DeleteFunc(slices.Clone(sources(t)), func(s *source) bool {
		return s.isTest() || !strings.HasPrefix(s.path, "gateway/admin/")
	})
}

// alertName returns the expression for the name of the alert that node creates, or "" if it creates none.
func alertName(node ast.Node) string {
	name := ""
	switch n := node.(type) {
	case *ast.CallExpr:
		if slices.Contains([]string{"warning", "heavySlotFinding"}, types.ExprString(n.Fun)) {
			name = types.ExprString(n.Args[0])
		}
	case *ast.CompositeLit:
		fields := map[string]string{}
		for _, element := range n.Elts {
			if field, ok := element.(*ast.KeyValueExpr); ok {
				fields[types.ExprString(field.Key)] = strings.TrimPrefix(types.ExprString(field.Value), "health.")
			}
		}
		if fields["Level"] == "Warn" || fields["Level"] == "Critical" {
			name = fields["Name"]
		}
	}
	if name == "name" { // This is the parameter of one of the functions above.
		return ""
	}
	return name
}
