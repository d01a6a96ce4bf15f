package sdktest;

/** A service that {@code META-INF/services} names. */
public interface Greeter {
    String greet();
}
