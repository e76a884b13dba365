package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
)

// The library forbids using an id again. So node 2 has the id 2 at first, and then 102, 202 and so on each time that it joins.
const idStep = 100

func numberOf(id uint64) uint64 {
	return id % idStep
}

func numbersOf(ids []uint64) []uint64 {
	numbers := []uint64{}
	for _, id := range ids {
		numbers = append(numbers, numberOf(id))
	}
	return numbers
}

func idPath(number uint64) string {
	return filepath.Join(*idDirectory, fmt.Sprint("id-", number))
}

// publishID stands in for an operator who tells the cluster a new node's id. No fault reaches the directory, so it needs no sync.
func publishID(id uint64) {
	path := idPath(numberOf(id))
	check(os.WriteFile(path+".new", fmt.Append(nil, id), 0o644))
	check(os.Rename(path+".new", path))
}

func publishedID(number uint64) uint64 {
	text, err := os.ReadFile(idPath(number))
	if errors.Is(err, os.ErrNotExist) {
		return number
	}
	check(err)
	return must(strconv.ParseUint(string(text), 10, 64))
}
