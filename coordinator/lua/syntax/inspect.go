package syntax

// Inspect calls visit for a node, which is an Expr or a Stmt, and then for all nodes below it in source order.
func Inspect(node any, visit func(node any)) {
	visit(node)
	exprs := func(list ...Expr) {
		for _, e := range list {
			if e != nil {
				Inspect(e, visit)
			}
		}
	}
	block := func(list []Stmt) {
		for _, s := range list {
			Inspect(s, visit)
		}
	}
	switch n := node.(type) {
	case *Index:
		exprs(n.Table, n.Key)
	case *Call:
		exprs(n.Callee)
		exprs(n.Args...)
	case *First:
		exprs(n.Values)
	case *Unary:
		exprs(n.Operand)
	case *Binary:
		exprs(n.Left, n.Right)
	case *Table:
		for _, field := range n.Fields {
			exprs(field.Key, field.Value)
		}
	case *Function:
		block(n.Body)
	case *Local:
		exprs(n.Values...)
	case *LocalFunction:
		exprs(n.Function)
	case *Assign:
		exprs(n.Targets...)
		exprs(n.Values...)
	case *CallStmt:
		exprs(n.Call)
	case *Do:
		block(n.Body)
	case *If:
		for _, branch := range n.Branches {
			exprs(branch.Condition)
			block(branch.Body)
		}
		block(n.Else)
	case *While:
		exprs(n.Condition)
		block(n.Body)
	case *Repeat:
		block(n.Body)
		exprs(n.Condition)
	case *NumericFor:
		exprs(n.Start, n.Limit, n.Step)
		block(n.Body)
	case *GenericFor:
		exprs(n.Values...)
		block(n.Body)
	case *Return:
		exprs(n.Values...)
	}
}
