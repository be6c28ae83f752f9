// Package vfs abstracts the file system. It has three implementations of FS:
//
//   - OS, the operating system's file system;
//   - Mem, an in-memory file system that can simulate a crash and lose unsynced data;
//   - WithErrors, a wrapper that injects errors.
//
// Cache, a cache of open files and mappings, works with all three. Packages that store data take an
// FS at construction and use no other files, so the crash tests run the production code. The
// package starts no goroutine and must not depend on what the files contain.
package vfs
