CFLAGS := -std=c11 -g -Wall -Wextra -Werror -fsanitize=address,undefined -fno-sanitize-recover

test: target/test
	$< ../../vectors/application.json ../../vectors/operators.json

target/test: $(wildcard ../*.[ch] ../*/*.[ch])
	mkdir -p $(@D)
	$(CC) $(CFLAGS) -o $@ $(wildcard *.c ../*.c) -lm

.PHONY: test
