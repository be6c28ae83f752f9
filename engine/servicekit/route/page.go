package route

import (
	"cmp"
	"encoding/base64"
	"iter"
	"slices"
	"sort"
	"strings"
)

// pageItemsDefault must match the tag of PageRequest.Limit.
const pageItemsDefault = 100

// PageRequest holds the parameters of a paginated route. Embed it in the handler's input.
type PageRequest struct {
	Limit int32  `query:"limit" default:"100" minimum:"1" maximum:"1000" doc:"The maximum number of items."`
	After string `query:"after" doc:"The value of next in the previous page."`
}

// Paginate returns the requested page of the items, which may be in any order. The error is a *Problem.
func Paginate[T any](q PageRequest, items []T, key func(T) string) (Page[T], error) {
	return PaginateSeq(q, slices.Values(items), key)
}

// PaginateSeq is like Paginate, but holds at most two pages of items in memory.
func PaginateSeq[T any](q PageRequest, items iter.Seq[T], key func(T) string) (Page[T], error) {
	// A cursor has a prefix, so that it is not empty even if the key is.
	cursor, err := base64.RawURLEncoding.DecodeString(q.After)
	after, resumed := strings.CutPrefix(string(cursor), ">")
	if err != nil || q.After != "" && !resumed {
		return Page[T]{}, Invalid("the parameter after must be the value of next in the previous page")
	}
	limit := int(cmp.Or(q.Limit, pageItemsDefault))
	page := Page[T]{Items: []T{}}
	more, last := false, "" // once more is set, no key above last can be on the page
	trim := func() {
		sort.Slice(page.Items, func(i, j int) bool { return key(page.Items[i]) < key(page.Items[j]) })
		if len(page.Items) > limit {
			page.Items, more, last = page.Items[:limit], true, key(page.Items[limit-1])
		}
	}
	for item := range items {
		page.Total++
		if k := key(item); resumed && k <= after || more && k > last {
			continue
		}
		if page.Items = append(page.Items, item); len(page.Items) >= 2*limit {
			trim()
		}
	}
	if trim(); more {
		page.Next = base64.RawURLEncoding.EncodeToString([]byte(">" + last))
	}
	return page, nil
}
