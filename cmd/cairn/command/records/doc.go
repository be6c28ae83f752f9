// Package records implements `cairn produce`, `cairn consume`, `cairn get` and `cairn logs`.
package records
