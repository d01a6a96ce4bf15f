package sdktest;

/** An application that the compiler has to refuse. */
public final class Reflecting {
    private Reflecting() {}

    public static void main(String[] args) {
        System.out.println(Reflecting.class.getDeclaredFields().length);
    }
}
