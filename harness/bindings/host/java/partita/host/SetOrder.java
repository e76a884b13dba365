package partita.host;

import java.lang.reflect.Field;

/** {@code Set.of}, {@code Map.copyOf} and their like have an order that each JVM draws when it starts. This fixes it. */
final class SetOrder {
    private SetOrder() {}

    static void fix() {
        try {
            Field instance = Class.forName("sun.misc.Unsafe").getDeclaredField("theUnsafe");
            instance.setAccessible(true);
            set(instance.get(null), "SALT32L", "putLong", long.class, 1L);
            set(instance.get(null), "REVERSE", "putBoolean", boolean.class, false);
        } catch (ReflectiveOperationException refused) {
            System.err.println("This Java does not let the host fix the order of sets, so seeds may not repeat: " + refused);
        }
    }

    /** Only {@code Unsafe} changes a constant. A call of it by name would be a warning that no option of the compiler turns off. */
    private static void set(Object unsafe, String name, String put, Class<?> type, Object value) throws ReflectiveOperationException {
        Field constant = Class.forName("java.util.ImmutableCollections").getDeclaredField(name);
        Object base = unsafe.getClass().getMethod("staticFieldBase", Field.class).invoke(unsafe, constant);
        Object offset = unsafe.getClass().getMethod("staticFieldOffset", Field.class).invoke(unsafe, constant);
        unsafe.getClass().getMethod(put, Object.class, long.class, type).invoke(unsafe, base, offset, value);
    }
}
