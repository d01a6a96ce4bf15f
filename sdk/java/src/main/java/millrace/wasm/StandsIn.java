package millrace.wasm;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Marks a static method that the JDK's code calls instead of a method with the same name, which
 * this JDK need not have. For an instance method, the receiver comes first.
 *
 * <p>Object stands for a type that is internal to the JDK, and such a result is cast. A result of
 * any other type is passed on as it is, so it can be the receiver of the next stand-in.
 */
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.METHOD)
public @interface StandsIn {
    /** The name of the class. */
    String value();
}
