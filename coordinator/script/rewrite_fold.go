package script

import (
	"strconv"

	"github.com/yuin/gopher-lua/ast"
)

// operatorEvents maps each arithmetic operator to its key in the arithmetic map.
var operatorEvents = map[string]string{"+": "add", "-": "sub", "*": "mul", "/": "div", "%": "mod", "^": "pow"}

// literalValue returns the value of a numeric literal that has passed the syntax check or that fold has written.
func literalValue(literal string) float64 {
	f, _ := parseNumber(literal)
	return f
}

// fold evaluates an operator whose operands are constants, and returns e in any other case. It folds the same
// expressions as Lua 5.1, because that decides which zero becomes a function's constant, 0 or -0.
func fold(e ast.Expr) ast.Expr {
	var result ast.Expr
	switch e := e.(type) {
	case *ast.ArithmeticOpExpr:
		a, aKnown := constantNumber(e.Lhs)
		b, bKnown := constantNumber(e.Rhs)
		if aKnown && bKnown && (b != 0 || e.Operator != "/" && e.Operator != "%") {
			result = numberLiteral(arithmetic[operatorEvents[e.Operator]](a, b))
		}
	case *ast.UnaryMinusOpExpr:
		if a, known := constantNumber(e.Expr); known {
			result = numberLiteral(-a)
		}
	case *ast.UnaryNotOpExpr:
		if truth, known := constantTruth(e.Expr); known && truth {
			result = &ast.FalseExpr{}
		} else if known {
			result = &ast.TrueExpr{}
		}
	case *ast.LogicalOpExpr:
		if truth, known := constantTruth(e.Lhs); known && truth == (e.Operator == "and") {
			return single(e.Rhs)
		}
	}
	if result == nil {
		return e
	}
	result.SetLine(e.Line())
	return result
}

// numberLiteral returns nil for NaN, which cannot be a constant.
func numberLiteral(f float64) ast.Expr {
	if f != f {
		return nil
	}
	return &ast.NumberExpr{Value: strconv.FormatFloat(f, 'g', -1, 64)}
}

func constantNumber(e ast.Expr) (value float64, known bool) {
	if n, ok := e.(*ast.NumberExpr); ok {
		return literalValue(n.Value), true
	}
	return 0, false
}

func constantTruth(e ast.Expr) (truth, known bool) {
	switch e.(type) {
	case *ast.NumberExpr, *ast.StringExpr, *ast.TrueExpr:
		return true, true
	case *ast.NilExpr, *ast.FalseExpr:
		return false, true
	}
	return false, false
}
