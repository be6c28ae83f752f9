// Package offer lets a service use another one without importing it. A service offers values, and
// others find them by their types. It is pure.
package offer

// Set holds offered values. Each needs a type of its own, which a package of the kit declares, or else
// a feature that the finder may import.
type Set []any

// All returns the values of type T, in the order of their services.
func All[T any](s Set) (found []T) {
	for _, value := range s {
		if v, ok := value.(T); ok {
			found = append(found, v)
		}
	}
	return found
}

// Find returns the first value of type T, or the zero value if no service offers one.
func Find[T any](s Set) (first T) {
	if found := All[T](s); found != nil {
		return found[0]
	}
	return first
}
