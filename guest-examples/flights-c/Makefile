SDK := ../../sdk/c
CFLAGS := -std=c11 -g -Wall -Wextra -I$(SDK)

test: target/test
	target/test

target/test: test.c app.c $(wildcard $(SDK)/*.[ch] $(SDK)/*/*.[ch])
	mkdir -p target
	$(CC) $(CFLAGS) -o $@ test.c app.c $(wildcard $(SDK)/*.c) -lm

.PHONY: test
