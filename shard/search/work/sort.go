package work

import "slices"

// Sort sorts within a budget. compare also returns its cost. After an error all elements compare as equal, which
// ends the sort quickly.
func Sort[T any](budget *Budget, elements []T, compare func(a, b T) (order, cost int)) (err error) {
	slices.SortFunc(elements, func(a, b T) int {
		if err != nil {
			return 0
		}
		order, cost := compare(a, b)
		err = budget.Spend(cost)
		return order
	})
	return err
}
