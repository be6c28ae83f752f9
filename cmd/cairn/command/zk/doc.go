// Package zk implements `cairn zk`.
package zk
