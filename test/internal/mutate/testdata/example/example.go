// Package example has rules whose tests have gaps.
package example

func expired(age, limit int, held bool) bool { return age > limit+1 && !held }

func save(write func(), sync func() error) error {
	write()
	return sync()
}

func unlisted(n int) bool { return n > 0 }
